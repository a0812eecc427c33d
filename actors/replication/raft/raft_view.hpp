// A snapshot of this node's state in one Raft group, for status reports.

#pragma once

#include "actors/runtime/local_message.hpp"
#include "raft/membership.hpp"
#include "raft/types.hpp"

#include <atomic>
#include <functional>
#include <map>
#include <optional>

namespace queen::actors {

struct follower_view {
  raft::index_t match = 0; // highest index known to be replicated
  bool heard = false;      // within an election timeout
  std::optional<int64_t>
    silent_us; // since its last response; empty: never responded
};

struct raft_view {
  uint32_t group = 0;
  raft::node_id self = 0;
  raft::node_id leader = 0; // 0: not known
  raft::term_t term = 0;
  raft::index_t last = 0, committed = 0, applied = 0, durable = 0;
  int64_t quorum_silent_us = 0; // since a majority last responded to the leader
  bool changes_members = false;
  uint64_t waiting = 0;  // proposals of this node that have not committed
  raft::members members; // with their current addresses
  std::map<raft::node_id, follower_view> followers; // only on a leader
};

/// Asks a Raft actor for its view. `on_reply` runs in the actor and must not
/// block.
struct view_raft {
  std::function<void(raft_view)> on_reply;
};

/// Values that the HTTP front end reads without sending a message.
struct raft_counters {
  /// When a majority last responded to the leader, in steady-clock
  /// microseconds. `always`: this node alone is a majority.
  static constexpr int64_t always = INT64_MAX;
  std::atomic<int64_t> quorum_at_us{always};
  /// When a leader sent the last commit index that this node has published, by
  /// `environment::broker_us`. A keep-alive has no commit index.
  static constexpr int64_t never = INT64_MIN;
  std::atomic<int64_t> commit_sent_at_us{never};
  std::atomic<uint64_t> proposals{0}; // since the start
};

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::view_raft)
