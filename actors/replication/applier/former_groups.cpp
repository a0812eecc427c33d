#include "actors/replication/applier/former_groups.hpp"

#include "actors/domain/stored_rows.hpp"

namespace queen::actors::former_groups {

using namespace domain;

namespace {

void erase_former_group(pending_rows& rows, const std::string& row_key) {
  auto expires_at = rows.get(row_key);
  if (!expires_at)
    return;
  rows.erase_unread(key::expiry_index(
    static_cast<time_us>(stored_row<uint64_t>(*expires_at)), row_key));
  rows.erase(row_key);
}

} // namespace

void remember(pending_rows& rows, const erase_queue& erased, format_level level,
              time_us now) {
  const bool is_missing = erased.queue == 0;
  if (is_missing && level < long_retention_level)
    return;
  auto prefix = key::groups_of(erased.tenant, erased.name);
  auto subscriptions = rows.store().scan(prefix, key::prefix_end(prefix));
  auto expires_at = now + (is_missing ? long_retention_us : retention_us);
  for (subscriptions->seek(prefix); subscriptions->valid();
       subscriptions->next()) {
    if (is_missing &&
        !has_former_start(stored_row<group_record>(subscriptions->value())))
      continue;
    auto row_key = former_group_row(subscriptions->key());
    erase_former_group(rows, row_key);
    rows.put(row_key, encode_number(static_cast<uint64_t>(expires_at)));
    rows.put_unread(key::expiry_index(expires_at, row_key), "");
  }
}

void forget(pending_rows& rows, const uuid& tenant,
            const group_record& subscription) {
  erase_former_group(rows, former_group_row(key::group(
                             tenant, subscription.queue, subscription.group)));
}

} // namespace queen::actors::former_groups
