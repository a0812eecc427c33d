#include "actors/replication/applier/apply_batch.hpp"

#include "actors/domain/meta_rows.hpp"
#include "config/ensure.hpp"

namespace queen::actors {

using namespace domain;

result<void> apply_batch::load() {
  heads.clear();
  const auto stored_level = TRY(rows.read(key::meta(level_row), decode_number));
  level = static_cast<format_level>(stored_level.value_or(first_level));
  const auto lag = TRY(rows.read(key::meta(clock_lag_row), decode_number));
  clock_lag_us = static_cast<time_us>(lag.value_or(0));
  for (auto* ids : {&queue_ids, &partition_ids}) {
    const auto next = TRY(rows.read(key::meta(ids->row_name), decode_number));
    ids->next = next.value_or(1);
  }
  TRY(accounts.load(rows.store()));
  tallies.load(rows.store());
  return changes.load();
}

result<void> apply_batch::write() {
  heads.take_changed([&](const partition_head& head) {
    ENSURE(head.row.rows_from <= head.row.log_start);
    ENSURE(head.row.log_start <= head.row.next);
    rows.put_unread(key::partition(head.queue, head.partition),
                    encode_inline(head.row, level));
  });
  for (auto* ids : {&queue_ids, &partition_ids})
    if (std::exchange(ids->changed, false))
      rows.put_unread(key::meta(ids->row_name), encode_number(ids->next));
  accounts.write(rows, level);
  tallies.write(rows, level);
  TRY(rows.write());
  heads.trim();
  return {};
}

result<partition_head*> apply_batch::find_head(queue_id queue,
                                               partition_id partition) {
  if (auto* cached = heads.find(queue, partition))
    return cached;
  auto row = TRY(rows.read(key::partition(queue, partition), decode_partition));
  return row ? &heads.add(queue, partition, std::move(*row)) : nullptr;
}

result<std::optional<queue_address>>
apply_batch::find_queue(queue_id queue) const {
  return rows.read(key::queue_by_id(queue), decode_queue_address);
}

void apply_batch::move_expiry(std::string_view row_key, time_us from,
                              time_us to) {
  if (from == to)
    return;
  if (from != 0)
    rows.erase_unread(key::expiry_index(from, row_key));
  if (to != 0)
    rows.put_unread(key::expiry_index(to, row_key), "");
}

void apply_batch::move_retention(partition_head& head, time_us to) {
  const auto from = std::exchange(head.row.listed, to);
  if (from == to)
    return;
  if (from != 0)
    rows.erase_unread(key::retention_index(head.queue, from, head.partition));
  if (to != 0)
    rows.put_unread(key::retention_index(head.queue, to, head.partition), "");
}

uint64_t id_aliases::resolve(uint64_t planned) const {
  const auto found = aliases_.find(planned);
  return found == aliases_.end() ? planned : found->second;
}

} // namespace queen::actors
