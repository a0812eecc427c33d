#include "actors/query/depth.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/partition/block_reader.hpp"

#include <algorithm>

namespace queen::actors::browse {

using namespace domain;

namespace {

partition_depth begin(const position& at) {
  partition_depth out;
  out.partition = at.partition;
  out.name = at.name;
  out.kept = out.unread = at.next - at.start;
  return out;
}

void add(partition_depth& to, const position& at) {
  if (at.pending() > 0 && (to.pending == 0 || at.oldest < to.oldest))
    to.oldest = at.oldest;
  to.pending = std::max(to.pending, at.pending());
  to.approximate = to.approximate || at.approximate;
  to.processing += at.leased_messages();
  if (!at.read)
    return;
  auto given = std::clamp(std::max(at.cursor.cursor, at.cursor.seen_below),
                          at.start, at.next);
  to.unread = std::min(to.unread, at.next - given);
}

} // namespace

std::vector<partition_depth> depth_of(const persistence::store& from,
                                      time_us now, const queue_record& queue,
                                      const std::optional<std::string>& group) {
  // Every pass sees the partitions in the same order; one that is new since the
  // first pass is left out.
  std::vector<partition_depth> out;
  auto pass = [&](const std::string& name,
                  const std::optional<group_record>& subscription) {
    bool first = out.empty();
    size_t at = 0;
    auto visit = [&](const position& p) {
      if (first)
        out.push_back(begin(p));
      while (at < out.size() && out[at].partition < p.partition)
        ++at;
      if (at < out.size() && out[at].partition == p.partition)
        add(out[at], p);
    };
    each_position(from, now, queue, name, subscription, reach::all_partitions,
                  visit);
  };
  auto groups = groups_of(from, queue);
  if (group) {
    pass(*group, groups[*group]);
    // What nobody has been given is a matter of all groups.
    auto all = depth_of(from, now, queue, std::nullopt);
    for (size_t i = 0; i < std::min(out.size(), all.size()); ++i)
      out[i].unread = all[i].unread;
    return out;
  }
  for (auto& [name, subscription] : groups)
    pass(name, subscription);
  if (groups.empty())
    pass(std::string{queue_mode_group}, std::nullopt);
  return out;
}

void totals::add(const partition_depth& one) {
  ++partitions;
  kept += one.kept;
  pending += one.pending;
  processing += one.processing;
  unread += one.unread;
  partitions_pending += one.pending > 0;
  partitions_ready += one.ready() > 0;
  approximate = approximate || one.approximate;
}

void totals::add(const totals& other) {
  partitions += other.partitions;
  kept += other.kept;
  pending += other.pending;
  processing += other.processing;
  unread += other.unread;
  partitions_pending += other.partitions_pending;
  partitions_ready += other.partitions_ready;
  approximate = approximate || other.approximate;
}

message_times times_of(const persistence::store& from, domain::queue_id queue,
                       domain::partition_id partition) {
  auto found = domain::read_row<domain::partition_row>(
    from, domain::key::partition(queue, partition));
  if (!found || found->next == found->log_start)
    return {};
  auto block = stored_blocks{from, queue, partition}.holding(found->log_start);
  auto oldest = block ? block->created_at() : found->last_at;
  return {oldest, found->last_at, found->log_start == 0 ? oldest : 0};
}

} // namespace queen::actors::browse
