// Builds /health and /metrics from the status of the node's Raft groups.
// Belongs to one io thread.

#pragma once

#include "actors/node/admission/readiness.hpp"
#include "actors/node/node.hpp"
#include "net/api/node_task.hpp"

#include <chrono>

namespace queen::net {

class health_reporter {
public:
  using time_point = std::chrono::steady_clock::time_point;

  health_reporter(actors::node& node, actors::environment& env,
                  std::chrono::microseconds ready_lag)
    : node_(node), env_(env), readiness_(node.groups(), ready_lag.count()) {}

  /// Samples the groups; called regularly, to measure how long apply lags.
  void tick(time_point now, bool disk_full);
  void set_has_token_keys(bool has_keys) { has_token_keys_ = has_keys; }
  /// From now on the node reports that it is shutting down.
  void drain() { draining_ = true; }
  http_response health();
  http_response metrics(const node_metrics& counters);

private:
  struct raft_totals { // the highest term and lag, sums of the indexes
    uint64_t term = 0, applied = 0, commit = 0, lag = 0;
  };
  void observe();
  raft_totals all_groups() const;
  /// Time since a majority last responded to the leader, in the worst Raft
  /// group.
  uint64_t quorum_silent_ms() const;

  actors::node& node_;
  actors::environment& env_;
  actors::readiness readiness_;
  time_point now_{}; // of the last tick
  bool disk_full_ = false;
  bool draining_ = false;
  bool has_token_keys_ = true;
};

} // namespace queen::net
