// Records when an activity stood still for a second or more. Times are
// steady-clock microseconds from the caller. One thread at a time reports
// progress, and any thread may read.

#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <vector>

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
      record({waiting_since_us_, now_us});
    waiting_since_us_ = expects_more ? now_us : never;
  }
  /// The end of the latest stall, or `never`. A stall that still lasts ends
  /// now, because after a freeze a reader may run before the reporter.
  int64_t last_stalled_at(int64_t now_us) const {
    return is_stalled(now_us) ? now_us : ended_at_us_.load();
  }
  /// Whether a stall ended after `after_us` and began by `until_us`.
  bool stalled_between(int64_t after_us, int64_t until_us,
                       int64_t now_us) const {
    const auto overlaps = [&](const stall& each) {
      return each.end_us > after_us && each.begin_us <= until_us;
    };
    if (const auto since_us = waiting_since_us_.load();
        is_stalled(now_us) && overlaps({since_us, now_us}))
      return true;
    const std::lock_guard lock{mutex_};
    return std::any_of(stalls_.begin(), stalls_.end(), overlaps);
  }

private:
  struct stall {
    int64_t begin_us, end_us;
  };
  static constexpr size_t stalls_max = 256;

  // The oldest stalls are merged, so that none is forgotten.
  void record(stall ended) {
    const std::lock_guard lock{mutex_};
    if (stalls_.size() == stalls_max) {
      stalls_[1].begin_us = stalls_[0].begin_us;
      stalls_.erase(stalls_.begin());
    }
    stalls_.push_back(ended);
    ended_at_us_ = ended.end_us;
  }
  bool is_stalled(int64_t now_us) const {
    const auto since_us = waiting_since_us_.load();
    return since_us != never && now_us - since_us >= stall_min_us;
  }

  std::atomic<int64_t> waiting_since_us_{never}, ended_at_us_{never};
  mutable std::mutex mutex_;
  std::vector<stall> stalls_; // oldest first
};

} // namespace queen::actors
