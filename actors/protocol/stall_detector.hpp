// Records when an activity last stood still for a second or more. Times are
// steady-clock microseconds from the caller. One thread at a time reports
// progress, and any thread may read.

#pragma once

#include <atomic>
#include <cstdint>

namespace queen::actors {

class stall_detector {
public:
  /// The length of the shortest lease.
  static constexpr int64_t stall_min_us = 1'000'000;
  static constexpr int64_t never = INT64_MIN;

  /// Work is waiting, so progress is due.
  void expect_progress(int64_t now_us) {
    if (waiting_since_us_ == never)
      waiting_since_us_ = now_us;
  }
  void on_progress(int64_t now_us, bool expects_more) {
    if (is_stalled(now_us))
      ended_at_us_ = now_us;
    waiting_since_us_ = expects_more ? now_us : never;
  }
  /// The end of the latest stall, or `never`. A stall that still lasts ends
  /// now, because after a freeze a reader may run before the reporter.
  int64_t last_stalled_at(int64_t now_us) const {
    return is_stalled(now_us) ? now_us : ended_at_us_.load();
  }

private:
  bool is_stalled(int64_t now_us) const {
    const auto since_us = waiting_since_us_.load();
    return since_us != never && now_us - since_us >= stall_min_us;
  }

  std::atomic<int64_t> waiting_since_us_{never}, ended_at_us_{never};
};

} // namespace queen::actors
