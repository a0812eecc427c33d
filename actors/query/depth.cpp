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
  out.retained = out.unread = pos.next - pos.start;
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
  constexpr int steps_per_seek = 8; // a seek costs about as much
  auto prefix = key::cursors_of(queue, group);
  auto rows = store.scan(prefix, key::prefix_end(prefix));
  rows->seek(prefix);
  for (auto& depth : depths) {
    if (depth.unread == 0)
      continue;
    if (!rows->valid())
      return;
    auto target = key::cursor(queue, group, depth.partition);
    for (int steps = 0; rows->valid() && rows->key() < target; ++steps)
      steps < steps_per_seek ? rows->next() : rows->seek(target);
    if (rows->valid() && rows->key() == target)
      add_delivered(depth, stored_row<cursor_record>(rows->value()));
  }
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

std::vector<partition_depth> depth_of(const persistence::store& store,
                                      time_us now, const queue_record& queue,
                                      const std::optional<std::string>& group) {
  // Every scan visits the partitions in the same order. Partitions created
  // after the first scan are ignored.
  std::vector<partition_depth> out;
  auto scan_group = [&](const std::string& name,
                        const std::optional<group_record>& subscription) {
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
    each_position(store, now, queue, name, subscription,
                  partition_scope::all_partitions, visit);
  };
  auto groups = readers_of(store, queue);
  if (group) {
    scan_group(*group, groups[*group]);
    // `unread` depends on all groups.
    for (auto& [name, subscription] : groups)
      if (name != *group)
        add_deliveries(store, queue.id, name, out);
    return out;
  }
  for (auto& [name, subscription] : or_default_reader(std::move(groups)))
    scan_group(name, subscription);
  return out;
}

void depth_totals::add(const partition_depth& partition) {
  ++partitions;
  retained += partition.retained;
  pending += partition.pending;
  processing += partition.processing;
  unread += partition.unread;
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
  partitions_pending += other.partitions_pending;
  partitions_ready += other.partitions_ready;
  approximate = approximate || other.approximate;
}

message_times times_of(const persistence::store& store, domain::queue_id queue,
                       domain::partition_id partition) {
  auto row = domain::read_row<domain::partition_row>(
    store, domain::key::partition(queue, partition));
  if (!row || row->next == row->log_start)
    return {};
  auto block = stored_blocks{store, queue, partition}.holding(row->log_start);
  auto oldest = block ? block->created_at() : row->last_at;
  return {oldest, row->last_at, row->log_start == 0 ? oldest : 0};
}

} // namespace queen::actors::queries
