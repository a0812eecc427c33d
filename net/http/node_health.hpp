// Builds /health and /metrics from the status of the node's raft groups.
// Belongs to one io thread.

#pragma once

#include "actors/admission/readiness.hpp"
#include "net/http/api/node_call.hpp"

#include <chrono>

namespace queen::net {

class node_health {
public:
  using time_point = std::chrono::steady_clock::time_point;

  node_health(actors::node& node, actors::environment& env,
              std::chrono::microseconds ready_lag)
    : node_(node), env_(env), readiness_(node.groups(), ready_lag.count()) {}

  /// Samples the groups; called regularly, to measure how long apply lags.
  void observe(time_point now);
  rendered health(time_point now, bool draining, bool disk_full);
  rendered metrics(time_point now, const numbers& counters);

private:
  struct raft_numbers { // the highest term and lag, sums of the indexes
    uint64_t term = 0, applied = 0, commit = 0, lag = 0;
  };
  raft_numbers all_groups() const;
  /// Since a majority last answered the leader, in the worst group.
  uint64_t quorum_silent_ms() const;

  actors::node& node_;
  actors::environment& env_;
  actors::readiness readiness_;
};

} // namespace queen::net
