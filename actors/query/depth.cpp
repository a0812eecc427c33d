#include "actors/query/depth.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/partition/block_reader.hpp"

#include <algorithm>

namespace queen::actors::queries {

using namespace domain;

namespace {

partition_depth initial_depth(const position& pos) {
  partition_depth out;
  out.partition = pos.partition;
  out.name = pos.name;
  out.next = pos.next;
  out.retained = pos.next - pos.start;
  out.unread = pos.next - std::max(pos.start, pos.cancelled_end);
  return out;
}

/// Lowers `unread` by what a group with this cursor has been delivered.
void add_delivered(partition_depth& depth, const cursor_record& cursor) {
  auto delivered = std::max(cursor.cursor, cursor.seen_below);
  depth.unread =
    std::min(depth.unread, depth.next - std::min(depth.next, delivered));
}

/// Reads only the group's cursors, and only where messages are still unread.
void add_deliveries(const persistence::store& store, queue_id queue,
                    const std::string& group,
                    std::vector<partition_depth>& depths) {
  row_finder<cursor_record> cursors{store, key::cursors_of(queue, group)};
  for (auto& depth : depths)
    if (depth.unread != 0)
      if (const auto cursor =
            cursors.find(key::cursor(queue, group, depth.partition)))
        add_delivered(depth, *cursor);
}

void add_position(partition_depth& depth, const position& pos) {
  if (pos.pending() > 0 && (depth.pending == 0 || pos.oldest < depth.oldest))
    depth.oldest = pos.oldest;
  depth.pending = std::max(depth.pending, pos.pending());
  depth.approximate = depth.approximate || pos.approximate;
  depth.processing += pos.leased_messages();
  if (pos.has_cursor)
    add_delivered(depth, pos.cursor);
}

} // namespace

std::vector<partition_depth> depth_for(const persistence::store& store,
                                       time_us now, const queue_record& queue,
                                       const queue_readers& readers,
                                       partition_range range) {
  // Every scan visits the partitions in the same order. Partitions created
  // after the first scan are ignored.
  std::vector<partition_depth> out;
  for (const auto& [name, subscription] : readers) {
    bool first = out.empty();
    size_t index = 0;
    auto visit = [&](const position& pos) {
      if (first)
        out.push_back(initial_depth(pos));
      while (index < out.size() && out[index].partition < pos.partition)
        ++index;
      if (index < out.size() && out[index].partition == pos.partition)
        add_position(out[index], pos);
    };
    each_position(store, now, queue, name, subscription, visit, range);
  }
  return out;
}

std::vector<partition_depth> depth_of(const persistence::store& store,
                                      time_us now, const queue_record& queue,
                                      const std::optional<std::string>& group,
                                      partition_range range) {
  auto readers = readers_of(store, queue);
  if (!group)
    return depth_for(store, now, queue, or_default_reader(std::move(readers)),
                     range);
  auto out = depth_for(store, now, queue, {{*group, readers[*group]}}, range);
  // `unread` depends on all groups.
  for (auto& [name, subscription] : readers)
    if (name != *group)
      add_deliveries(store, queue.id, name, out);
  return out;
}

void depth_totals::add(const partition_depth& partition) {
  ++partitions;
  retained += partition.retained;
  pending += partition.pending;
  processing += partition.processing;
  unread += partition.unread;
  leased += partition.pending - partition.ready();
  removed += partition.next - partition.retained;
  partitions_pending += partition.pending > 0;
  partitions_ready += partition.ready() > 0;
  approximate = approximate || partition.approximate;
}

void depth_totals::add(const depth_totals& other) {
  partitions += other.partitions;
  retained += other.retained;
  pending += other.pending;
  processing += other.processing;
  unread += other.unread;
  leased += other.leased;
  removed += other.removed;
  partitions_pending += other.partitions_pending;
  partitions_ready += other.partitions_ready;
  approximate = approximate || other.approximate;
}

partition_counts counts_of(const partition_depth& depth) {
  return {.name = depth.name,
          .id = depth.partition,
          .log_start = depth.next - depth.retained,
          .next = depth.next,
          .pending = depth.ready(),
          .processing = depth.pending - depth.ready(),
          .completed =
            depth.retained - std::min(depth.retained, depth.pending)};
}

void set_counts(queue_summary& summary, const depth_totals& totals) {
  summary.partitions = totals.partitions;
  summary.messages = totals.retained;
  summary.pending = totals.pending - totals.leased;
  summary.processing = totals.leased;
  summary.completed =
    totals.retained - std::min(totals.retained, totals.pending);
}

message_times times_of(const persistence::store& store, domain::queue_id queue,
                       domain::partition_id partition) {
  auto row = domain::read_row<domain::partition_row>(
    store, domain::key::partition(queue, partition));
  if (!row || row->next == row->log_start)
    return {};
  auto block =
    row->log_start + 1 == row->next
      ? nullptr
      : stored_blocks{store, queue, partition}.holding(row->log_start);
  auto oldest = block ? block->created_at() : row->last_at;
  return {oldest, row->last_at, row->log_start == 0 ? oldest : 0};
}

} // namespace queen::actors::queries
