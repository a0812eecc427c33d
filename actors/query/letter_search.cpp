#include "actors/query/letter_search.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/partition/group_filter.hpp"
#include "actors/query/signature.hpp"

namespace queen::actors::queries {

using namespace domain;
using persistence::store;

letter_search::letter_search(const replay_dead_letter& what)
  : id_(what.id), partition_(what.partition),
    transaction_id_(what.transaction_id), queues_(key::queues_of(what.tenant)) {
}

letter_search::letter_search(const remove_dead_letters& what)
  : name_(what.queue), group_(what.group), signature_(what.signature),
    partition_(what.partition), transaction_id_(what.transaction_id),
    queues_(key::queues_of(what.tenant)) {}

letter_search::letter_search(const replay_dead_letters& what)
  : name_(what.queue), group_(what.group), partition_name_(what.partition),
    signature_(what.signature), from_(what.from), to_(what.to),
    queues_(key::queues_of(what.tenant)) {
  if (what.where.empty())
    return;
  if (auto where = where::parse(what.where))
    where_ = std::move(*where);
  else
    failure_ = where.reason();
}

bool letter_search::go_on(const store& from, size_t& rows) {
  key_ = from.payload_key;
  if (!queues_.go_on(from, rows, [&](auto, auto value) {
        look_at(from, value);
        return true;
      }))
    return false;
  for (; !left_.empty() && !failure_; left_.pop_front())
    if (!left_.front().rows.go_on(from, rows, [this](auto, auto value) {
          add(value);
          return !failure_;
        }))
      return false;
  return true;
}

// A letter whose id is known is one row, wherever it is.
void letter_search::look_at(const store& from, std::string_view value) {
  auto record = stored_row<queue_record>(value);
  if (name_ && *name_ != record.name)
    return;
  if (id_.nil()) {
    left_.push_back(
      {record.id, record.name, row_walk{key::dead_letters_of(record.id)}});
    return;
  }
  if (auto letter =
        read_row<dead_letter_row>(from, key::dead_letter(record.id, id_)))
    found_.push_back({{record.id, id_}, record.name, std::move(*letter)});
}

bool letter_search::matches(const dead_letter_row& row) const {
  return (!group_ || *group_ == row.group) &&
         (!partition_name_ || *partition_name_ == row.partition_name) &&
         (partition_ == 0 || (row.partition == partition_ &&
                              row.transaction_id == transaction_id_)) &&
         row.failed_at >= from_ && row.failed_at <= to_ &&
         (!signature_ || *signature_ == signature_of(row.error));
}

void letter_search::add(std::string_view value) {
  auto row = stored_row<dead_letter_row>(value);
  auto& queue = left_.front();
  if (!matches(row))
    return;
  auto taken = matches_stored(where_,
                              {queue.name, row.partition_name,
                               row.transaction_id, row.payload, row.headers},
                              key_);
  if (!taken)
    failure_ = taken.reason();
  else if (*taken)
    found_.push_back({{queue.id, row.id}, queue.name, std::move(row)});
}

} // namespace queen::actors::queries
