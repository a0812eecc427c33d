// How a group's store gets to a node that lacks what the leader's log no longer
// has. One `snapshots` actor a node makes and receives the copies; both stores
// go on serving until the receiver's shows the copy.
//
//   leader                                 follower
//   raft --send_snapshot--> snapshots ===> snapshots --snapshot_arrived--> raft
//     ^--snapshot_sent----------+ <====         ^                          |  ^
//                                               |          install_snapshot|  |
//                                               |                          v  |
//                                               +--snapshot_released-----
//                                               applier  |
//                                                                       |     |
//                                                     snapshot_installed+-----+

#pragma once

#include "actors/replication/applier/install_messages.hpp"
#include "actors/replication/peer/peer_messages.hpp"
#include "raft/membership.hpp"

namespace queen::actors {

// -- the leader's raft and its node's snapshots actor -------------------------

/// The answer to the last send_snapshot for this node.
struct snapshot_sent {
  raft::node_id to = 0;
  /// That node holds everything up to here. 0: it did not get there; told only
  /// after a while, so that it may be asked for again at once.
  raft::index_t index = 0;
};
using snapshot_requester = caf::typed_actor<caf::reacts_to<snapshot_sent>>;

/// `to` needs entries that the log no longer has. The log must keep those after
/// what is applied now, until snapshot_sent. A copy that is on its way there
/// goes on.
struct send_snapshot {
  uint32_t group = 0;
  raft::node_id to = 0;
  peer_link_actor link;
  raft::term_t term = 0; // in which this node leads
  snapshot_requester listener;
  format_level level = first_level; // at which the group writes
};

// -- the node's links and its snapshots actor ---------------------------------

/// A message of another node: snapshot_offer, snapshot_chunk,
/// snapshot_progress.
struct snapshot_message {
  raft::node_id from = 0;
  peer_link_actor link; // back to that node
  peer_message message;
};
/// There is a new connection: what was under way on the old one may be lost.
struct snapshot_link_renewed {
  raft::node_id with = 0;
};

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::snapshot_sent)
QUEEN_MESSAGE(queen::actors::send_snapshot)
QUEEN_MESSAGE(queen::actors::snapshot_message)
QUEEN_MESSAGE(queen::actors::snapshot_link_renewed)
