// The state of a Raft group on this node. The group's actors write it, and the
// HTTP front end reads it without messaging them, for example for /health.

#pragma once

#include "actors/domain/participants.hpp"
#include "actors/protocol/encryption_switch.hpp"
#include "actors/protocol/internal_pushes.hpp"
#include "actors/protocol/queue_counters.hpp"
#include "actors/protocol/recent_partitions.hpp"
#include "actors/protocol/stall_detector.hpp"
#include "actors/protocol/write_allowance.hpp"
#include "actors/runtime/cluster_clock.hpp"
#include "persistence/format_level.hpp"

#include <atomic>
#include <cstdint>

namespace queen::actors {

struct group_status {
  std::atomic<bool> leads{false};  // and has applied an entry of its own term
  std::atomic<bool> quorum{false}; // a leader with a quorum is known
  std::atomic<uint64_t> leader{0}; // node id; 0: not known
  std::atomic<bool> has_peers{false}; // the group has other members
  std::atomic<uint64_t> term{0};
  std::atomic<uint64_t> commit{0};
  std::atomic<uint64_t> applied{0};
  /// The highest commit index reported by a leader. May be ahead of this node's
  /// log.
  std::atomic<uint64_t> leader_commit{0};
  /// This node is a voter and has applied everything committed at least once
  /// since it started or installed a snapshot.
  std::atomic<bool> caught_up{false};
  std::atomic<format_level> level{first_level}; // at which it writes
  std::atomic<uint64_t> restarts{0};            // of the leader's loaded actors
  vote_counts votes;          // counted while leading, since the node started
  internal_pushes own_pushes; // counted while leading
  queue_counters queue_full;  // requests that a full queue has rejected
  recent_partitions active;
  /// Microseconds in which a limit has held back a consumer group's pops.
  queue_counters rate_throttled_us, concurrency_throttled_us;
  encryption_switch encryption;
  /// The disk is above its high watermark. Set by the disk monitor.
  std::atomic<bool> storage_full{false};
  write_allowance allowance;
  /// While this process is frozen, or its proposals are not applied, no worker
  /// can renew a lease.
  stall_detector process_stalls, write_stalls;
  /// This node leads, and a fit voter is ready to take over.
  std::atomic<bool> can_hand_over{false};
  /// The leader's clock minus this node's steady clock, in microseconds; 0
  /// until a leader is known.
  std::atomic<int64_t> clock_ahead{0};
  cluster_clock clock{clock_ahead};
};

} // namespace queen::actors
