// Decides when the requests for one Raft group go to its actors. Requests
// beyond the in-flight window wait in a fair queue, where a light client
// overtakes a heavy one. When many clients have waited too long for some time,
// new requests of the delayed classes are shed. Pure; belongs to one io thread.

#pragma once

#include "actors/node/admission/fair_queue.hpp"
#include "actors/node/admission/inflight_window.hpp"

#include <atomic>

namespace queen::actors {

/// Notices when the requests of several workloads alternate. One workload that
/// follows another, like a backfill and then its consumers, shares nothing.
/// Thread-safe.
class workload_monitor {
public:
  void observe(uint64_t workload, int64_t now_us);
  bool is_shared(int64_t now_us) const {
    return now_us < shared_until_us_.load(std::memory_order_relaxed);
  }

private:
  std::atomic<uint64_t> last_{0};
  std::atomic<int64_t> last_change_us_{INT64_MIN};
  std::atomic<int64_t> shared_until_us_{0};
};

class fair_scheduler {
public:
  /// With fewer waiting clients, waiting is backpressure enough.
  static constexpr size_t shed_clients_min = 512;
  /// A shorter backlog is a burst, and is served.
  static constexpr int64_t shed_after_us = 500'000;

  /// A request's part of the window. Pass it to `release` after the reply.
  struct permit {
    uint32_t cost = 0;
    bool express = false;
    int64_t started_us = 0;
  };
  struct queued {};
  struct shed {};
  using decision = std::variant<permit, queued, shed>;

  /// `delay_max_us` is the longest acceptable wait; 0 never sheds.
  fair_scheduler(int64_t delay_max_us, workload_monitor& workloads)
    : delay_max_us_(delay_max_us), workloads_(workloads) {}

  decision offer(const fair_queue::entry& request);
  /// The next queued request that may start.
  std::optional<std::pair<uint64_t, permit>> next(int64_t now_us);
  /// Resets `held`, so a second call has no effect.
  void release(permit& held, int64_t now_us);
  /// Removes a queued request.
  void withdraw(uint64_t id) { queue_.erase(id); }
  /// Without a leader nothing is queued or shed: the delay is not overload, and
  /// the tenant group has its own deadline for it.
  void set_has_leader(bool has_leader);

  bool has_queued() const { return !queue_.empty(); }

private:
  permit start(uint32_t cost, int64_t now_us);
  bool is_overloaded(int64_t now_us);

  int64_t delay_max_us_;
  workload_monitor& workloads_;
  inflight_window window_;
  fair_queue queue_;
  uint32_t express_cost_ = 0; // in flight outside the window
  bool has_leader_ = true;
  // When the current overload was first and last seen.
  std::optional<int64_t> late_since_us_;
  int64_t last_late_us_ = 0;
};

} // namespace queen::actors
