// The clock by which a Raft group expires leases and locks and fires timers, as
// seen by this node (docs/design/replication.md). It advances with the steady
// clock, is handed from leader to leader, and is slewed towards the voters'
// wall clocks. Thread-safe; reading it takes no lock.

#pragma once

#include "actors/runtime/environment.hpp"
#include "raft/types.hpp"

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <set>

namespace queen::actors {

class peer_clocks;
struct time_bounds;

class cluster_clock {
public:
  /// Offsets up to this size are not corrected.
  static constexpr int64_t tolerance_us = 50'000;

  /// Publishes its offset from the steady clock in `ahead_us`; 0 means unknown.
  explicit cluster_clock(std::atomic<int64_t>& ahead_us)
    : ahead_us_(ahead_us) {}

  /// Call this first; otherwise only the local wall clock is used. With
  /// `ignore_lag`, a start from the wall clocks skips a recorded lag.
  void attach(std::shared_ptr<const peer_clocks> peers, uint32_t group,
              bool ignore_lag);
  void set_voters(std::set<raft::node_id> voters);

  /// Never decreases within a leadership.
  domain::time_us now(environment& env) const;
  /// On the leader: an upper bound of how far it is behind true time.
  int64_t lag_us() const { return lag_us_.load(std::memory_order_relaxed); }
  /// Its distance from the median wall clock; positive: it is ahead.
  int64_t offset_us() const {
    return offset_us_.load(std::memory_order_relaxed);
  }
  /// The offset for this node's clock report; 0 if this node has neither led
  /// nor heard from a leader.
  int64_t reported_ahead_us() const;

  /// Records the clock in a Raft message from the leader of `term`.
  void on_leader_clock(environment& env, raft::node_id leader,
                       raft::term_t term, domain::time_us clock);
  /// Records the clock of any other node. Ignored once a leader's is known.
  void on_peer_clock(environment& env, domain::time_us clock);

  /// Call when this node becomes the leader, with the group's replicated state.
  void start(environment& env, domain::time_us last_stamp,
             int64_t recorded_lag_us);
  void stop();
  /// Measures the offset and, on the leader, slews. Call several times a
  /// second.
  void adjust(environment& env);

  /// The lag that the leader must put into the log before its next entry.
  std::optional<int64_t> lag_to_record() const;
  void recorded(int64_t lag_us);

private:
  enum class source : uint8_t { none, peer, leader };

  time_bounds bounds(environment& env, int64_t steady_us) const;
  void wait_if_outgrown(int64_t lag_us, int64_t steady_us);
  void slew(int64_t offset_us, int64_t elapsed_us);
  void measure_lag(const time_bounds& wall, domain::time_us now);

  std::atomic<int64_t>& ahead_us_;
  std::atomic<int64_t> lag_us_{0}, offset_us_{0};
  std::atomic<bool> record_due_{false};
  // Readers share a high-water mark only once the clock is being slowed down.
  std::atomic<bool> guarded_{false};
  mutable std::atomic<domain::time_us> high_water_{0};

  mutable std::mutex
    mutex_; // guards the fields below and writes to those above
  std::shared_ptr<const peer_clocks> peers_;
  uint32_t group_ = 0;
  bool ignore_lag_ = false;
  std::set<raft::node_id> voters_;
  source source_ = source::none;
  raft::term_t leader_term_ = 0;
  domain::time_us leader_clock_ = 0; // the highest of that term
  // When a leader was first heard, by the steady clock.
  std::optional<int64_t> first_heard_us_;
  // Whether the estimate rests on more than one burst of messages.
  bool confirmed_ = false;
  bool leads_ = false;
  bool slewing_ = false;
  int64_t adjusted_at_us_ = 0;
  int64_t slew_from_us_ = 0;
  int64_t lowest_lag_us_ = 0; // since slewing was last postponed
  int64_t recorded_lag_us_ = 0;
};

} // namespace queen::actors
