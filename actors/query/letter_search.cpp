#include "actors/query/letter_search.hpp"

#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"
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
  if (!what.where.empty())
    if (auto where = where::parse(what.where))
      where_ = std::move(*where);
}

bool letter_search::go_on(const store& from, size_t& rows) {
  key_ = from.payload_key;
  if (!queues_.go_on(from, rows, [&](auto, auto value) {
        look_at(from, value);
        return true;
      }))
    return false;
  for (; !left_.empty(); left_.pop_front())
    if (!left_.front().rows.go_on(from, rows, [this](auto, auto value) {
          add(value);
          return true;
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

bool letter_search::matches(const std::string& queue,
                            const dead_letter_row& row) const {
  return (!group_ || *group_ == row.group) &&
         (!partition_name_ || *partition_name_ == row.partition_name) &&
         (partition_ == 0 || (row.partition == partition_ &&
                              row.transaction_id == transaction_id_)) &&
         row.failed_at >= from_ && row.failed_at <= to_ &&
         (!signature_ || *signature_ == signature_of(row.error)) &&
         (where_.everything() || takes(queue, row));
}

bool letter_search::takes(const std::string& queue,
                          const dead_letter_row& row) const {
  auto payload = row.payload;
  open_payload(payload, key_);
  return where_.takes(
    {queue, row.partition_name, row.transaction_id, payload, row.headers});
}

void letter_search::add(std::string_view value) {
  auto row = stored_row<dead_letter_row>(value);
  auto& queue = left_.front();
  if (!matches(queue.name, row))
    return;
  found_.push_back({{queue.id, row.id}, queue.name, std::move(row)});
}

// -- replay -------------------------------------------------------------------

transaction push_again(found_letter letter, const uuid& tenant,
                       const uuid& request_id, const std::string& queue,
                       const std::string& partition) {
  transaction call;
  call.kind = call_kind::push;
  call.tenant = tenant;
  call.request_id = request_id;
  call.key_id = letter.which.id;
  call.fingerprint = 1; // whatever the target: the letter goes once
  push_item item;
  item.queue = queue;
  item.partition = partition;
  item.transaction_id = "dlq:" + to_string(letter.which.id);
  item.message_id = request_id;
  item.payload = slice::own(std::move(letter.row.payload));
  item.headers = std::move(letter.row.headers);
  call.pushes.push_back(std::move(item));
  call.removed.push_back(letter.which);
  return call;
}

} // namespace queen::actors::queries
