// What a Raft core starts from: its settings, and the state on its disk.

#pragma once

#include "raft/data_status.hpp"
#include "raft/membership.hpp"

namespace queen::raft {

struct options {
  node_id self = 1;
  uint32_t election_ticks = 10; // randomized to between 1 and 1.5 times this
  uint32_t heartbeat_ticks = 2;
  size_t append_entries_max = 1024;  // in one message
  size_t append_bytes_max = 1 << 20; // of payload, but at least one entry
  size_t appends_in_flight_max = 64; // unacknowledged messages per follower
  /// Applied entries leave memory when the log there occupies more than this.
  /// Followers then get them from the disk.
  size_t retain_bytes_max = 32 << 20;
  /// Unacknowledged payload at which no more is read for a follower.
  size_t catch_up_bytes_max = 16 << 20;
  /// How long the log on disk is kept for a follower that does not respond.
  uint32_t retain_ticks = 3000;
  uint64_t seed = 1;
  /// How old a member's report of its disk space can be.
  uint32_t space_report_ticks = 10;
};

/// What another member has announced about itself.
struct member_limits {
  /// The payload that its disk can still take.
  uint64_t storable_bytes = UINT64_MAX;
  /// False if its election timeout is shorter than this node's. It may then
  /// vote before a lease of this node ends.
  bool honors_lease = true;
};

/// The state that a node recovered from its disk.
struct restored {
  hard_state state;
  index_t snapshot_index = 0; // `entries` begin after it
  term_t snapshot_term = 0;
  /// As of the snapshot. Without this node, it waits to be added.
  queen::raft::members members;
  std::vector<entry> entries; // without a gap
  /// The state machine has applied up to here, if that is beyond the snapshot.
  /// Entries up to here are kept only for followers, and `members` is as of
  /// this index.
  index_t applied = 0;
  /// No hard state, entry or snapshot was found: the node is new, or has lost
  /// its disk and with it its promises to other nodes.
  bool nothing = false;
  /// As stored with `state`.
  log_origin origin = log_origin::unknown;
  /// The node moved a corrupt log aside, which ended here. Zero if that is
  /// unknown. It has no effect once the node has caught up.
  std::optional<log_position> set_aside = std::nullopt;
};

} // namespace queen::raft
