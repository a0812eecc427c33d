// Leadership changes, as reported to the tenant group.

#pragma once

#include "actors/protocol/group_context.hpp"

namespace queen::actors {

/// The id under which a listener is notified of entries that it did not
/// propose.
inline constexpr sequence_number foreign_sequence = ~sequence_number{0};

/// This node is the leader and has applied an entry of its own term, so its
/// store holds everything that earlier leaders committed.
struct leading {
  uint64_t epoch = 0;
  std::shared_ptr<consumer_directory> consumers; // empty, for this epoch
  domain::time_us last_stamp = 0;
  domain::queue_id next_queue = 1;
  domain::partition_id next_partition = 1;
  int64_t clock_lag_us = 0; // as last recorded in the log
};

/// Another node leads, or none if `leader` is 0. All state planned in this or
/// an earlier epoch is void.
struct following {
  uint64_t epoch = 0;
  raft::node_id leader = 0;
};

using leadership_listener =
  caf::typed_actor<caf::reacts_to<applied>, caf::reacts_to<leading>,
                   caf::reacts_to<following>>;

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::leading)
QUEEN_MESSAGE(queen::actors::following)
