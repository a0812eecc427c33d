// The messages between nodes, each addressed to one Raft group. While a
// connection lasts, all but Raft's messages arrive exactly once and in order. A
// reconnection is announced, so that pending requests can be resent. Raft's
// messages may be dropped, duplicated or reordered at any time.

#pragma once

#include "actors/domain/operations.hpp"
#include "actors/runtime/local_message.hpp"
#include "raft/messages.hpp"

#include <caf/replies_to.hpp>
#include <caf/typed_actor.hpp>

namespace queen::actors {

// -- consensus ----------------------------------------------------------------

struct raft_message {
  raft::message body;
  /// The leader's cluster clock at sending, from which a successor continues. 0
  /// if the sender has no reading.
  domain::time_us clock = 0;
};

// -- forwarded client requests ------------------------------------------------

/// A request from a client of the sending node. The receiver either leads the
/// Raft group or responds with `no_leader`.
struct forwarded_request {
  uint64_t request_id = 0; // assigned by the sender; unchanged on a retry
  bool is_retry = false; // it may already have been executed, here or elsewhere
  /// Null: the command is from a newer version and could not be decoded.
  std::shared_ptr<const domain::command> command;
  /// Set for a numbered attempt of an administrative write.
  domain::uuid call_id = {};
  uint64_t call_attempt = 0;
};
struct forwarded_response {
  uint64_t request_id = 0;
  domain::reply reply;
};
/// The client has disconnected.
struct forwarded_cancel {
  uint64_t request_id = 0;
};

// -- snapshots ----------------------------------------------------------------

struct snapshot_file {
  std::string name;
  uint64_t bytes = 0;
};
/// Offers the leader's store to a follower that needs entries which the
/// leader's log no longer has.
struct snapshot_offer {
  uint64_t snapshot = 0; // assigned by the sender
  raft::term_t term = 0; // the sender leads in this term
  /// The snapshot covers at least this index.
  raft::index_t index = 0;
  std::vector<snapshot_file> files;
};
struct snapshot_chunk {
  uint64_t snapshot = 0;
  uint32_t file = 0; // position in the offer
  uint64_t position = 0;
  uint64_t checksum = 0; // XXH3 of the bytes
  domain::slice bytes;
};
enum class snapshot_status : uint8_t {
  received, // everything before this position was received
  resend,   // later data was lost or corrupt: resend from this position
  rejected  // the snapshot is not needed, or there is no disk space for it
};
/// The receiver's position. Past the last file: the snapshot is installed.
struct snapshot_progress {
  uint64_t snapshot = 0;
  uint32_t file = 0;
  uint64_t position = 0;
  snapshot_status status = snapshot_status::received;
};

// -- queries about a whole node -----------------------------------------------

/// An administrative query for a peer's status or metrics. Query and response
/// are text that only the HTTP front ends interpret.
struct peer_query {
  uint64_t query_id = 0; // assigned by the sender
  std::string text;
};
struct peer_query_response {
  uint64_t query_id = 0;
  std::string text;
};

struct peer_message {
  uint32_t group = 0; // 0 if the message concerns no Raft group
  // clang-format off
#define PEER_MESSAGE(name, ...) , name
  domain::one_of<void
#include "actors/domain/operations.def"
  >::plain body;
  // clang-format on
};

/// Whether the message is a Raft message of this type.
template <class Body>
bool holds_raft(const peer_message& message) {
  const auto* consensus = std::get_if<raft_message>(&message.body);
  return consensus && std::holds_alternative<Body>(consensus->body.body);
}

/// Whether a link must carry the message apart from those that can be large.
inline bool is_urgent(const peer_message& message) {
  return holds_raft<raft::keep_alive>(message);
}

/// Tells a link to send a message to its peer.
struct post {
  peer_message message;
};

/// One per peer, shared by all Raft groups.
using peer_link_actor = caf::typed_actor<caf::reacts_to<post>>;

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::post)
