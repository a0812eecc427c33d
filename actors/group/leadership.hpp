// What the tenant group is told of who leads its raft group.

#pragma once

#include "actors/group/group_context.hpp"

namespace queen::actors {

/// The call id under which somebody hears of entries of others.
inline constexpr call_id not_my_call = ~call_id{0};

/// The log has applied an entry of this leader's own term: from here on the
/// leader knows all that was promised before it.
struct leading {
  uint64_t epoch = 0;
  std::shared_ptr<consumer_directory> consumers; // empty, for this epoch
  domain::time_us last_stamp = 0;
  domain::queue_id next_queue = 1;
  domain::partition_id next_partition = 1;
  int64_t clock_lag_us = 0; // as last recorded in the log
};

/// Another node leads, or none (0): what was planned up to and in this epoch is
/// void.
struct following {
  uint64_t epoch = 0;
  raft::node_id leader = 0;
};

using leadership_listener =
  caf::typed_actor<caf::reacts_to<applied>, caf::reacts_to<leading>,
                   caf::reacts_to<following>>;

} // namespace queen::actors

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::leading)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::following)
