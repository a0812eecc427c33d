// The entries that a leader writes without a client: the format level of a new
// group, the gap in key versions after a forced recovery, and the lag of the
// cluster clock. Part of the raft actor, on its thread.

#pragma once

#include "actors/replication/raft/entry_levels.hpp"
#include "actors/replication/raft/raft_actor.hpp"

namespace queen::actors {

class leader_entries {
public:
  leader_entries(const raft_wiring& wiring, entry_levels& levels)
    : wiring_(wiring), core_(*wiring.core), levels_(levels) {}

  /// This node has just been elected. Returns the index of the entry that must
  /// be applied before it serves clients.
  raft::index_t begin_term();
  /// Proposes what has become due. Before each client's entry, and at each
  /// tick.
  void propose_due();

private:
  result<void> propose(domain::log_entry entry,
                       format_level logged = first_level);
  void raise_to_founding_level();
  void skip_versions();
  /// Proposes `gap` with a recovery id, if one is needed and can be written.
  bool name_recovery(domain::skip_versions gap, format_level logged);
  void record_clock_lag();

  const raft_wiring& wiring_;
  raft::core& core_;
  entry_levels& levels_;
  /// The level that all founders supported when this node first knew it. Later
  /// upgrades of the peers do not change it.
  std::optional<format_level> founding_level_;
  raft::term_t raised_in_term_ = 0;
};

} // namespace queen::actors
