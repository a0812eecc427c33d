// Applies the removal of idle partitions. Their lease rows, if any are left,
// are erased by the janitor's scan.

#include "actors/replication/applier/apply_effects.hpp"

namespace queen::actors {

using namespace domain;

namespace {

// Per effect. Further traces are unreachable by message, and expire.
constexpr size_t erased_traces_max = 4096;

/// The consumer groups that have a cursor in the queue. Each gets a cursor in
/// `no_partition`, which also spares the next search the erased cursors.
result<std::vector<std::string>> keep_readers(apply_batch& batch,
                                              queue_id queue) {
  std::vector<std::string> groups;
  const auto prefix = key::cursors_of_queue(queue);
  const auto rows = batch.rows.store().scan(prefix, key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid();
       rows->seek(key::prefix_end(key::cursors_of(queue, groups.back())))) {
    partition_id first = 0;
    if (!key::parse_cursor(rows->key(), queue, groups.emplace_back(), first))
      return error{errc::damaged, "invalid key of a cursor row"};
    if (first != no_partition)
      batch.rows.put_unread(key::cursor(queue, groups.back(), no_partition),
                            encode(cursor_record{}, batch.level));
  }
  return groups;
}

result<void> erase_traces(pending_rows& rows, const uuid& tenant,
                          const std::vector<partition_id>& sorted) {
  if (sorted.empty())
    return {};
  const auto first = key::traces_of_partition(tenant, sorted.front());
  const auto traces = rows.store().scan(
    first, key::traces_of_partition(tenant, sorted.back() + 1));
  traces->seek(first);
  size_t erased = 0;
  for (auto id = sorted.begin(); id != sorted.end() && traces->valid(); ++id) {
    const auto prefix = key::traces_of_partition(tenant, *id);
    if (traces->key() < prefix)
      traces->seek(prefix);
    for (; erased < erased_traces_max && traces->valid() &&
           traces->key().starts_with(prefix);
         ++erased, traces->next()) {
      const auto row = TRY(decode_trace(traces->value()));
      for (const auto& name : row.record.names)
        rows.erase_unread(key::trace_name(tenant, name, row.record.id));
      rows.erase_unread(traces->key());
    }
  }
  return {};
}

} // namespace

result<void> apply_effect(apply_context& context,
                          const erase_partitions& effect) {
  auto& batch = context.batch;
  const auto queue = effect.queue;
  context.out.erased_partitions.push_back(effect);
  const auto groups = TRY(keep_readers(batch, queue));
  std::vector<partition_id> erased;
  for (const auto& partition : effect.partitions) {
    auto* head = TRY(batch.find_head(queue, partition.id));
    if (!head || !head->row.listed_idle || head->row.next != partition.next)
      continue;
    if (head->row.rows_from != head->row.next || head->row.dead_letters != 0)
      return error{errc::internal,
                   "partition " + std::to_string(partition.id) +
                     " is listed as idle, but has messages or dead letters"};
    batch.rows.erase_unread(
      key::idle_index(queue, head->row.last_at, partition.id));
    tally_update{batch, *head}.finish_erased();
    batch.heads.erase(partition.id);
    batch.rows.erase(key::partition(queue, partition.id));
    batch.rows.erase(key::partition_by_name(queue, partition.name));
    batch.rows.erase_unread(key::owner(partition.id));
    for (const auto& group : groups)
      batch.rows.erase_unread(key::cursor(queue, group, partition.id));
    erased.push_back(partition.id);
  }
  std::sort(erased.begin(), erased.end());
  return erase_traces(batch.rows, effect.tenant, erased);
}

} // namespace queen::actors
