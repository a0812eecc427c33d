// Messages with which the snapshots actor, the applier and a follower's Raft
// actor install a snapshot. snapshot_messages.hpp has the diagram.

#pragma once

#include "actors/domain/due_gap.hpp"
#include "actors/runtime/local_message.hpp"
#include "persistence/format_level.hpp"
#include "raft/membership.hpp"

#include <caf/replies_to.hpp>
#include <caf/typed_actor.hpp>

namespace queen::actors {

/// To the snapshots actor: this node has every entry up to `index`, from the
/// snapshot or from its own log. The snapshot's directory can be reused.
struct snapshot_released {
  uint32_t group = 0;
  raft::index_t index = 0;
};
using snapshot_listener = caf::typed_actor<caf::reacts_to<snapshot_released>>;

/// To Raft: a complete, verified snapshot is durable in `directory`. `index`
/// and `term` identify its last entry. Raft has the applier install it, or
/// releases it if the log already has that entry.
struct snapshot_arrived {
  uint32_t group = 0;
  std::string directory;
  raft::index_t index = 0;
  raft::term_t term = 0;
  snapshot_listener listener;
};

/// To Raft: the snapshot has durably replaced the store. The log restarts after
/// this entry, and the group's next record must be a record_kind::snapshot.
struct snapshot_installed {
  raft::index_t index = 0;
  raft::term_t term = 0;
  raft::members members;            // in force at `index`
  format_level level = first_level; // of the snapshot
  std::vector<domain::due_gap> due_gaps = {};
};
using install_listener = caf::typed_actor<caf::reacts_to<snapshot_installed>>;

/// To the applier: replace the store with this newer snapshot.
struct install_snapshot {
  snapshot_arrived snapshot;
  install_listener raft;
};

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::snapshot_released)
QUEEN_MESSAGE(queen::actors::snapshot_arrived)
QUEEN_MESSAGE(queen::actors::install_snapshot)
QUEEN_MESSAGE(queen::actors::snapshot_installed)
