// The entries that a leader writes without a client: the raise to a format
// level at which it can serve, the gap in key versions after a forced recovery,
// and the lag of the cluster clock. Part of the raft actor, on its thread.

#pragma once

#include "actors/replication/raft/entry_levels.hpp"
#include "actors/replication/raft/raft_actor.hpp"

namespace queen::actors {

class leader_entries {
public:
  leader_entries(const raft_wiring& wiring, entry_levels& levels)
    : wiring_(wiring), core_(*wiring.core), levels_(levels),
      due_gaps_(wiring.due_gaps) {}

  /// This node has just been elected. Returns the index of the entry that must
  /// be applied before it serves clients.
  raft::index_t begin_term();
  /// Call before each client's entry, and at each tick.
  void record_clock_lag();
  void on_committed(const raft::entry& entry) {
    forget_gaps_left_by(entry, due_gaps_);
  }
  void on_snapshot_installed(std::vector<domain::due_gap> due_gaps) {
    due_gaps_ = std::move(due_gaps);
  }

private:
  result<void> propose(domain::log_entry entry);
  void raise_to_serving_level();
  static void forget_gaps_left_by(const raft::entry& entry,
                                  std::vector<domain::due_gap>& gaps);
  void leave_due_gaps();
  void skip_versions(const domain::uuid& cluster);

  const raft_wiring& wiring_;
  raft::core& core_;
  entry_levels& levels_;
  std::vector<domain::due_gap> due_gaps_; // after the last committed entry
};

} // namespace queen::actors
