// Classifies commands for the fair scheduler. Pure.

#pragma once

#include "actors/domain/commands.hpp"

namespace queen::actors {

struct request_profile {
  /// Estimated microseconds of the actors' time. 0: not limited, like a long
  /// poll or an operator's command.
  uint32_t cost = 0;
  uint64_t tenant = 0;
  /// Requests of one class queue behind each other. A tenant has a class for
  /// its pops, one for its acks, and one for the pushes to each queue.
  uint64_t queue_class = 0;
  /// Like `queue_class`, but a tenant's pops and acks count as one workload.
  uint64_t workload = 0;
  /// False if it acknowledges messages: that work reduces the load.
  bool may_shed = false;
};

/// `bytes` is the size of the request.
request_profile profile_of(const domain::command& command, uint64_t bytes);

} // namespace queen::actors
