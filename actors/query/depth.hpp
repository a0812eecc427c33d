// How much waits in a queue: by partition, for one group or for the slowest of
// all. Functions of the store alone.

#pragma once

#include "actors/query/positions.hpp"

namespace queen::actors::browse {

struct partition_depth {
  domain::partition_id partition = 0;
  std::string name;
  uint64_t kept = 0;           // messages
  uint64_t pending = 0;        // of them, not passed by the group
  uint64_t processing = 0;     // of those, in a live lease
  uint64_t unread = 0;         // given to no group yet
  domain::offset_t oldest = 0; // the first pending message, if there is one
  bool approximate = false;    // see position

  uint64_t ready() const { return pending - std::min(pending, processing); }
};

/// In the order of partitions' ids. Without a group, what the slowest one has
/// still to pass; all that is kept, when nobody reads the queue.
std::vector<partition_depth> depth_of(const persistence::store& from,
                                      domain::time_us now,
                                      const domain::queue_record& queue,
                                      const std::optional<std::string>& group);

/// Sums over partitions.
struct totals {
  uint64_t partitions = 0, kept = 0, pending = 0, processing = 0, unread = 0;
  uint64_t partitions_pending = 0, partitions_ready = 0;
  bool approximate = false; // see position

  void add(const partition_depth& one);
  void add(const totals& other);
  uint64_t ready() const { return pending - std::min(pending, processing); }
};

/// When the messages that a partition keeps were pushed; 0: it keeps none.
struct message_times {
  domain::time_us oldest = 0, newest = 0;
  domain::time_us first = 0; // that ever was; 0: it is not kept any more
};
message_times times_of(const persistence::store& from, domain::queue_id queue,
                       domain::partition_id partition);

} // namespace queen::actors::browse
