#include "actors/query/depth.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/partition/block_reader.hpp"
#include "actors/query/queue_view.hpp"

#include <algorithm>

namespace queen::actors::queries {

using namespace domain;

namespace {

auto scan_partitions_from(const persistence::store& store, queue_id queue,
                          partition_id first) {
  return scan_prefix(store, key::partitions_of(queue),
                     key::partition(queue, first));
}

partition_depth initial_depth(std::string_view row_key,
                              const partition_row& row) {
  partition_depth out;
  queue_id owner = 0;
  require_key(key::parse_partition(row_key, owner, out.partition));
  out.name = row.name;
  out.next = row.next;
  out.retained = row.next - row.log_start;
  out.unread = row.next - row.first_deliverable();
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

/// Reads the groups' positions from the marks in each row, not from cursors.
std::vector<partition_depth> tallied_depths(const persistence::store& store,
                                            const queue_view::tallied& source,
                                            partition_range range) {
  const auto& tally = source.view.tally();
  const auto& leases = source.view.leases();
  std::vector<partition_depth> out;
  for (const auto rows =
         scan_partitions_from(store, tally.queue.id, range.first);
       rows->valid() && out.size() < range.limit; rows->next()) {
    const auto row = stored_row<partition_row>(rows->value());
    auto& depth = out.emplace_back(initial_depth(rows->key(), row));
    offset_t consumed = row.next, delivered = 0;
    for (size_t reader = 0; reader < tally.readers.size(); ++reader) {
      const auto mark = tallied_mark(row, reader);
      if (reader == source.reader.value_or(reader))
        consumed = std::min(consumed, mark.consumed);
      if (mark.has_cursor)
        delivered = std::max({delivered, mark.consumed, mark.delivered});
    }
    depth.pending = row.next - first_pending(row, consumed);
    depth.oldest = depth.pending == 0 ? 0 : row.next - depth.pending;
    depth.unread = row.next - first_pending(row, delivered);
    if (const auto leased = leases.find(depth.partition);
        leased != leases.end())
      for (const auto& [reader, messages] : leased->second.messages)
        if (reader == source.reader.value_or(reader))
          depth.processing += messages;
  }
  return out;
}

} // namespace

std::vector<partition_depth> depth_for(const persistence::store& store,
                                       time_us now, const queue_record& queue,
                                       const queue_readers& readers,
                                       partition_range range) {
  // A row grows with the number of groups, so each is decoded only once.
  constexpr size_t slice_rows = 1024;
  std::vector<partition_depth> out;
  const auto rows = scan_partitions_from(store, queue.id, range.first);
  while (!readers.empty() && rows->valid() && out.size() < range.limit) {
    const auto first = out.size();
    std::vector<partition_row> slice;
    for (;
         rows->valid() && out.size() < range.limit && slice.size() < slice_rows;
         rows->next())
      out.push_back(initial_depth(
        rows->key(),
        slice.emplace_back(stored_row<partition_row>(rows->value()))));
    for (const auto& [name, subscription] : readers) {
      position_reader positions{store, now, queue, name, subscription};
      for (size_t i = 0; i < slice.size(); ++i)
        add_position(out[first + i],
                     positions.at(out[first + i].partition, slice[i]));
    }
  }
  return out;
}

std::vector<partition_depth> depth_of(const persistence::store& store,
                                      time_us now, const queue_record& queue,
                                      const std::optional<std::string>& group,
                                      partition_range range) {
  auto readers = readers_of(store, queue);
  // The tally's leases cost a scan, which does not pay for a few cursors.
  constexpr size_t scanned_readers_max = 2, scanned_partitions_max = 100;
  if (readers.size() > scanned_readers_max &&
      range.limit > scanned_partitions_max) {
    const queue_view view{store, now, queue, readers};
    if (const auto source = view.find_tally(group);
        source && !source->approximate)
      return tallied_depths(store, *source, range);
  }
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
