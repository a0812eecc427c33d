// Sets a leader's write allowance from the disk space that its followers
// report. An appended entry must reach a majority, so a write that does not fit
// has to be rejected before that. Part of the Raft actor, on its thread.

#pragma once

#include "actors/replication/raft/leadership_balancer.hpp"
#include "actors/replication/raft/raft_actor.hpp"

namespace queen::actors {

class majority_space {
public:
  explicit majority_space(const raft_wiring& wiring) : wiring_(wiring) {}

  void tick(const leadership_view& view);
  /// Call when ticks resume. What a standalone leader wrote without ticks is
  /// not on its way to any follower.
  void resume();

private:
  void advance_period();

  const raft_wiring& wiring_;
  uint64_t leading_ticks_ = 0;
  /// The writes up to this total of the allowance show in the reports.
  uint64_t reported_bytes_ = 0;
  // The allowance's total and the log's end when the period began.
  uint64_t period_bytes_ = 0;
  raft::index_t period_index_ = 0;
  int64_t period_ends_us_ = 0;
  int64_t next_warning_us_ = INT64_MIN;
};

} // namespace queen::actors
