#include "actors/dead_letter/dead_letter_search.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/partition/group_filter.hpp"
#include "actors/query/signature.hpp"

namespace queen::actors::queries {

using namespace domain;
using persistence::store;

dead_letter_search::dead_letter_search(const replay_dead_letter& command)
  : id_(command.id), partition_(command.partition),
    transaction_id_(command.transaction_id),
    queues_(key::queues_of(command.tenant)) {}

dead_letter_search::dead_letter_search(const remove_dead_letters& command)
  : queue_name_(command.queue), group_(command.group),
    signature_(command.signature), to_(command.to.value_or(INT64_MAX)),
    partition_(command.partition), transaction_id_(command.transaction_id),
    queues_(key::queues_of(command.tenant)) {}

dead_letter_search::dead_letter_search(const replay_dead_letters& command)
  : queue_name_(command.queue), group_(command.group),
    partition_name_(command.partition), signature_(command.signature),
    job_names_(command.job_names.begin(), command.job_names.end()),
    from_(command.from), to_(command.to),
    queues_(key::queues_of(command.tenant)) {
  if (command.where.empty())
    return;
  if (auto where = where::parse(command.where))
    where_ = std::move(*where);
  else
    failure_ = where.reason();
}

bool dead_letter_search::step(const store& store, size_t& budget) {
  payload_key_ = store.payload_key;
  if (!queues_.step(store, budget, [&](auto, auto value) {
        add_queue(store, value);
        return true;
      }))
    return false;
  for (; !remaining_.empty() && !failure_; remaining_.pop_front())
    if (!remaining_.front().rows.step(store, budget, [&](auto, auto value) {
          add(stored_row<dead_letter_row>(store, value));
          return !failure_;
        }))
      return false;
  return true;
}

// With a known id, one point read per queue replaces the scan.
void dead_letter_search::add_queue(const store& store, std::string_view value) {
  auto record = stored_row<queue_record>(value);
  if (queue_name_ && *queue_name_ != record.name)
    return;
  if (id_.nil()) {
    remaining_.push_back({record.id, record.name, record.options.unordered,
                          row_scan{key::dead_letters_of(record.id)}});
    return;
  }
  if (auto letter =
        read_row<dead_letter_row>(store, key::dead_letter(record.id, id_)))
    found_.push_back({{record.id, id_}, record.name, std::move(*letter)});
}

bool dead_letter_search::matches(const dead_letter_row& row,
                                 bool unordered) const {
  return (!group_ || *group_ == row.group) &&
         (job_names_.empty() || job_names_.contains(row.partition_name)) &&
         (!partition_name_ ||
          selects_partition(*partition_name_, unordered, row.partition_name,
                            row.transaction_id)) &&
         (partition_ == 0 || (row.partition == partition_ &&
                              row.transaction_id == transaction_id_)) &&
         row.failed_at >= from_ && row.failed_at <= to_ &&
         (!signature_ || *signature_ == signature_of(row.error));
}

void dead_letter_search::add(dead_letter_row row) {
  auto& queue = remaining_.front();
  if (!matches(row, queue.unordered))
    return;
  auto accepted = matches_stored(where_,
                                 {queue.name, row.partition_name,
                                  row.transaction_id, row.payload, row.headers},
                                 payload_key_);
  if (!accepted)
    failure_ = accepted.reason();
  else if (*accepted)
    found_.push_back({{queue.id, row.id}, queue.name, std::move(row)});
}

} // namespace queen::actors::queries
