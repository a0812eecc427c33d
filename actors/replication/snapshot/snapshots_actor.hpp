// Sends copies of this node's stores to nodes that fell behind, and receives
// theirs, for all raft groups: one a node, on a thread of its own, since it
// blocks on the disk. Both ends' rules are in snapshot_sender and
// snapshot_receiver; what it is told and tells, in snapshot_messages.hpp.

#pragma once

#include "actors/protocol/format_agreement.hpp"
#include "actors/replication/snapshot/incoming_snapshot.hpp"
#include "actors/replication/snapshot/snapshot_messages.hpp"
#include "actors/replication/snapshot/snapshot_sender.hpp"
#include "actors/runtime/environment.hpp"
#include "persistence/directory_format.hpp"

#include <caf/typed_event_based_actor.hpp>

namespace queen::actors {

using snapshot_taker = caf::typed_actor<caf::reacts_to<snapshot_arrived>>;

/// The stores of this node's groups and who hears of copies for them, by group.
struct start_snapshots {
  struct group {
    persistence::store* store = nullptr;
    snapshot_taker raft;
  };
  std::vector<group> groups;
};

/// To itself: give up what nobody has spoken of for long.
struct expire_transfers {};
/// To itself: time to say that this node did not get a copy.
struct report_failure {
  uint32_t group = 0;
  raft::node_id to = 0;
};

using snapshots_actor = caf::typed_actor<
  // Everybody is there. Before anything else.
  caf::reacts_to<start_snapshots>,
  // A node needs a copy of a group's store.
  caf::reacts_to<send_snapshot>,
  // Another node's snapshots actor has written.
  caf::reacts_to<snapshot_message>,
  // Messages may have been lost.
  caf::reacts_to<snapshot_link_renewed>,
  // A copy that arrived is in use, or of no use.
  caf::reacts_to<snapshot_released>,
  // To itself.
  caf::reacts_to<expire_transfers>, caf::reacts_to<report_failure>>;

struct snapshots_wiring {
  environment* env = nullptr;
  persistence::disk* disk = nullptr;
  std::string directory; // its own, empty
  /// Names the level of a copy before the node uses it.
  persistence::directory_format* format = nullptr;
  /// What other nodes read; null: everything.
  std::shared_ptr<const format_agreement> formats;
  store_opener open_store;
  snapshot_pace pace;
  /// Told what became of each copy, in a sentence.
  std::function<void(const std::string&)> notice;
  /// Ends the node: its store and a copy are not of one cluster.
  std::function<void(const error&)> fatal = [](const error&) {};
};

snapshots_actor::behavior_type snapshots(snapshots_actor::pointer self,
                                         snapshots_wiring wiring);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::start_snapshots)
QUEEN_MESSAGE(queen::actors::expire_transfers)
QUEEN_MESSAGE(queen::actors::report_failure)
