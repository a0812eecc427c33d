#include "actors/replication/applier/account_book.hpp"

#include <utility>

namespace queen::actors {

result<void> account_book::load(const persistence::store& store) {
  accounts_.clear();
  changed_.clear();
  const auto prefix = domain::key::all_accounts();
  const auto rows = store.scan(prefix, domain::key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid(); rows->next()) {
    domain::queue_id queue = 0;
    if (!domain::key::parse_accounts(rows->key(), queue))
      return error{errc::damaged, "invalid key of a queue's accounts"};
    accounts_[queue] = TRY(domain::decode_accounts(rows->value()));
  }
  return {};
}

void account_book::write(pending_rows& rows, format_level level) {
  for (const auto queue : std::exchange(changed_, {}))
    rows.put_unread(domain::key::accounts(queue),
                    encode(accounts_.at(queue), level));
}

} // namespace queen::actors
