// A Raft group's applied entries on disk: reads them for lagging members, and
// releases them once neither the store nor a member needs them. Only the Raft
// actor uses it.

#pragma once

#include "actors/replication/raft/raft_actor.hpp"

namespace queen::actors {

class stored_log {
public:
  stored_log(raft_actor::pointer self, const raft_wiring& wiring);

  void read(const raft::log_read& request);
  void on_read(log_entries_read& event);
  void on_checkpointed(raft::index_t index);
  void on_snapshot_ended(raft::node_id member) {
    tried_snapshot_.insert(member);
  }
  /// Tells the log if the members now need more or fewer of its entries.
  void tick();

private:
  bool prefers_snapshot(raft::node_id member) const;
  std::optional<raft::index_t> needed_hold() const;
  void release();

  raft_actor::pointer self_;
  const raft_wiring& wiring_;
  // A forced recovery has rewritten the entries up to here, but only in memory.
  const raft::index_t rewritten_;
  raft::index_t checkpointed_;
  std::optional<raft::index_t> held_after_;
  std::set<raft::node_id> tried_snapshot_; // since they fell behind
};

} // namespace queen::actors
