// The clock by which one raft group judges leases, locks and timers, as this
// node knows it (docs/design/time.md). It runs with the steady clock, passes
// from leader to leader, and is slewed towards the voters' wall clocks. Any
// thread; reading it takes no lock.

#pragma once

#include "actors/group/environment.hpp"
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
  /// Offsets up to this are left alone.
  static constexpr int64_t tolerance_us = 50'000;

  /// Publishes in `ahead_us` by how much it is ahead of the steady clock; 0:
  /// not known yet.
  explicit cluster_clock(std::atomic<int64_t>& ahead_us)
    : ahead_us_(ahead_us) {}

  /// Before any other call. Without it, only the own wall clock counts. With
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
  /// For this node's clock report; 0: it has neither led nor heard a leader.
  int64_t reported_ahead_us() const;

  /// A raft message of the leader of `term` carried its clock.
  void heard_leader(environment& env, raft::node_id leader, raft::term_t term,
                    domain::time_us clock);
  /// A message of any other node did. Counts until a leader has been heard.
  void heard_peer(environment& env, domain::time_us clock);

  /// This node leads. The arguments are the group's replicated state.
  void start(environment& env, domain::time_us last_stamp,
             int64_t recorded_lag_us);
  void stop();
  /// Measures the offset and, on the leader, slews. Several times a second.
  void adjust(environment& env);

  /// The lag that the leader must put into the log before its next entry.
  std::optional<int64_t> lag_to_record() const;
  void recorded(int64_t lag_us);

private:
  enum class source : uint8_t { none, peer, leader };

  time_bounds bounds(environment& env, int64_t steady_us) const;
  void slew(int64_t offset_us, int64_t elapsed_us);
  void measure_lag(const time_bounds& wall, domain::time_us now);

  std::atomic<int64_t>& ahead_us_;
  std::atomic<int64_t> lag_us_{0}, offset_us_{0};
  std::atomic<bool> record_due_{false};
  // Readers share a high-water mark only once the clock is being slowed down.
  std::atomic<bool> guarded_{false};
  mutable std::atomic<domain::time_us> high_water_{0};

  mutable std::mutex mutex_; // of all below, and for writers of the above
  std::shared_ptr<const peer_clocks> peers_;
  uint32_t group_ = 0;
  bool ignore_lag_ = false;
  std::set<raft::node_id> voters_;
  source source_ = source::none;
  raft::term_t heard_term_ = 0;
  domain::time_us heard_clock_ = 0; // the highest of that term
  bool leads_ = false;
  bool slewing_ = false;
  int64_t adjusted_at_us_ = 0;
  int64_t recorded_lag_us_ = 0;
};

} // namespace queen::actors
