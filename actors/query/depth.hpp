// Queue depth per partition, for one consumer group or for the slowest one,
// read from committed state.

#pragma once

#include "actors/query/positions.hpp"

namespace queen::actors::queries {

struct partition_depth {
  domain::partition_id partition = 0;
  std::string name;
  uint64_t retained = 0;       // messages
  uint64_t pending = 0;        // retained and not consumed by the group
  uint64_t processing = 0;     // pending and under a live lease
  uint64_t unread = 0;         // not yet delivered to any group
  domain::offset_t oldest = 0; // the first pending message, if any
  bool approximate = false;    // see position
  domain::offset_t next = 0;   // the offset after the retained messages

  uint64_t ready() const { return pending - std::min(pending, processing); }
};

/// Ordered by partition id. Without `group`, reports the slowest group in each
/// partition; a queue without groups has all its messages pending.
std::vector<partition_depth> depth_of(const persistence::store& store,
                                      domain::time_us now,
                                      const domain::queue_record& queue,
                                      const std::optional<std::string>& group,
                                      partition_range range = {});
/// The slowest of these readers.
std::vector<partition_depth> depth_for(const persistence::store& store,
                                       domain::time_us now,
                                       const domain::queue_record& queue,
                                       const queue_readers& readers,
                                       partition_range range);

/// Sums over partitions.
struct depth_totals {
  uint64_t partitions = 0, retained = 0, pending = 0, processing = 0,
           unread = 0;
  uint64_t partitions_pending = 0, partitions_ready = 0;
  uint64_t leased = 0; // `processing`, but a message counts once for all groups
  uint64_t removed = 0; // by retention, from the partitions that still exist
  bool approximate = false; // see position

  void add(const partition_depth& partition);
  void add(const depth_totals& other);
  uint64_t ready() const { return pending - std::min(pending, processing); }
};

/// The same figures as queue lists report them: leased messages are not
/// pending.
domain::partition_counts counts_of(const partition_depth& depth);
void set_counts(domain::queue_summary& summary, const depth_totals& totals);

/// Push times of a partition's retained messages; 0 if it has none.
struct message_times {
  domain::time_us oldest = 0, newest = 0;
  domain::time_us first = 0; // of offset 0; 0 if that is no longer retained
};
message_times times_of(const persistence::store& store, domain::queue_id queue,
                       domain::partition_id partition);

} // namespace queen::actors::queries
