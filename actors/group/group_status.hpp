// Where a raft group of this node stands, for /health: written by the group's
// actors, read by the edge without asking anybody.

#pragma once

#include "actors/domain/participants.hpp"
#include "actors/group/cluster_clock.hpp"
#include "persistence/format_level.hpp"

#include <atomic>
#include <cstdint>

namespace queen::actors {

struct group_status {
  std::atomic<bool> leads{false};  // and has applied an entry of its own term
  std::atomic<bool> quorum{false}; // a leader is known that has one
  std::atomic<uint64_t> leader{0}; // node id; 0: not known
  std::atomic<bool> others{false}; // it has members besides this node
  std::atomic<uint64_t> term{0};
  std::atomic<uint64_t> commit{0};
  std::atomic<uint64_t> applied{0};
  /// The highest index that a leader said is committed, also before this node
  /// has got there.
  std::atomic<uint64_t> leader_commit{0};
  /// It votes, and has applied all that was committed, at least once since it
  /// started or took another node's store.
  std::atomic<bool> caught_up{false};
  std::atomic<format_level> level{first_level}; // at which it writes
  std::atomic<uint64_t> restarts{0};            // of the leader's loaded actors
  vote_counts votes; // since the node started, as the leader
  /// This node's disk has no room for writes that grow; from outside.
  std::atomic<bool> storage_full{false};
  /// By how much the leader's clock is ahead of this node's steady clock, in
  /// microseconds; 0: no leader was heard of yet.
  std::atomic<int64_t> clock_ahead{0};
  cluster_clock clock{clock_ahead};
};

} // namespace queen::actors
