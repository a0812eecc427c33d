// What a Raft core asks its caller to persist, send and apply.

#pragma once

#include "raft/catch_up.hpp"
#include "raft/data_status.hpp"
#include "raft/membership.hpp"
#include "raft/messages.hpp"

namespace queen::raft {

/// The result of core::read.
struct read_response {
  uint64_t request = 0;
  /// The state machine is current once it has applied this index. Empty: the
  /// node lost leadership before the read was confirmed.
  std::optional<index_t> after;
};

/// A leader's log differs from this node's at an index that both have
/// committed, so one of them holds the data of another Raft group.
struct log_divergence {
  node_id leader = 0;
  index_t index = 0; // where they differ
  /// A majority follows that leader, so this node is the misplaced one.
  bool majority = false;
};

struct output {
  std::optional<hard_state> state;
  log_origin origin = log_origin::unknown; // to persist with `state`
  std::vector<entry>
    entries; // to persist; they replace any entries at their indexes
  std::vector<message> messages; // after both are durable
  std::vector<message> appends; // to send at once, without waiting for the disk
  std::vector<entry> committed; // to apply, in order; durable here too
  std::vector<read_response> reads;
  /// The members in force, when they changed, and in the first output.
  std::optional<queen::raft::members> members;
  /// Followers that need a snapshot. One that is out of disk space may be
  /// named again before `snapshot_sent`.
  std::vector<node_id> needs_snapshot;
  /// Each needs one call of `entries_read`.
  std::vector<log_read> log_reads;
  /// Reported once per leader, and again when a majority turns out to follow
  /// it.
  std::optional<log_divergence> divergence;
};

} // namespace queen::raft
