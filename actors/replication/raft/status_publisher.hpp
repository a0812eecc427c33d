// Copies the consensus core's state into the atomics that other threads read,
// and logs leader changes. Part of the Raft actor, on its thread.

#pragma once

#include "actors/replication/raft/group_report.hpp"
#include "actors/replication/raft/raft_actor.hpp"

namespace queen::actors {

class status_publisher {
public:
  explicit status_publisher(const raft_wiring& wiring)
    : wiring_(wiring), core_(*wiring.core), status_(*wiring.status) {}

  /// Publishes the term, the commit index and the leader. `leads` says whether
  /// this node leads. Returns true if that or the leader has changed.
  bool publish_leader(bool leads);
  /// Sets `caught_up` once this node votes and has applied what the leader has
  /// committed. A rolling restart waits for that.
  void publish_progress();
  /// Call for each append request of the current leader, with its clock, once
  /// the cluster clock has seen it.
  void on_leader_append(domain::time_us clock);
  /// Call after the term and the commit indexes have been published.
  void publish_commit_time();
  void publish_applied(raft::index_t index);
  void publish_members(const raft::members& members);
  /// Publishes when a majority last responded. `needs_quorum` is false on a
  /// standalone leader.
  void publish_quorum_time(bool needs_quorum);
  /// Logs what a node that has lost data waits for, if anything.
  void log_waiting() const;

private:
  const raft_wiring& wiring_;
  const raft::core& core_;
  group_status& status_;
  bool leads_ = false;
  known_leader leader_;
  int64_t commit_sent_at_us_ = raft_counters::never;
};

} // namespace queen::actors
