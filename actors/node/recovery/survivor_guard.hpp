// Protects one Raft group of a survivor from the start of a forced recovery
// until its first leader. All survivors derive the same identity, so Raft would
// overwrite one that is late, although it may have the only copy of some
// writes. Pure: time is an input.

#pragma once

#include "raft/data_status.hpp"
#include "raft/membership.hpp"
#include "raft/messages.hpp"

namespace queen::actors {

class survivor_guard {
public:
  enum class decision : uint8_t { deliver, drop, stop };

  /// `end` is the end of this node's log. Until `waits_until_us`, the node wins
  /// no election while one of the `peers` may have a newer log.
  survivor_guard(raft::log_position end, std::set<raft::node_id> peers,
                 int64_t waits_until_us)
    : end_(end), awaited_(std::move(peers)), waits_until_us_(waits_until_us),
      joined_(end.index == 0) {}

  /// `origin` is what the sender has announced of its log.
  decision on_message(const raft::message& message, raft::log_origin origin,
                      int64_t now_us);
  /// For entries and snapshots.
  decision on_leader(raft::node_id leader);
  bool has_joined() const { return joined_; }

private:
  raft::log_position end_;
  std::set<raft::node_id> awaited_; // unheard, or with a newer log
  // Candidates of the first election whose logs are not behind this one.
  std::set<raft::node_id> eligible_;
  int64_t waits_until_us_;
  bool joined_;
};

} // namespace queen::actors
