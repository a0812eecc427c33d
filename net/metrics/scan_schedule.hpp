// Decides when a periodic scan of the store runs, so that a scan of a large
// store takes a bounded share of a core. Only one thread may use it.

#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

namespace queen::net {

class scan_schedule {
public:
  /// A scan is followed by a pause of `idle_factor` times its cost.
  scan_schedule(int64_t interval_us, int64_t idle_factor)
    : interval_us_(interval_us), idle_factor_(idle_factor) {}

  bool is_due(int64_t now_us) const { return !running_ && now_us >= next_us_; }

  void start(int64_t now_us) {
    running_ = true;
    next_us_ = now_us + interval_us_;
  }

  /// The cost is the shorter of the last two durations. A duration includes
  /// any freeze of the machine, which would otherwise be multiplied, and
  /// leave the metrics and their alerts stale for hours.
  void finish(int64_t now_us, int64_t duration_us) {
    const auto previous_us = std::exchange(last_duration_us_, duration_us);
    const auto pause_us = std::min(previous_us, duration_us) * idle_factor_;
    running_ = false;
    next_us_ = std::max(next_us_, now_us + pause_us);
  }

private:
  int64_t interval_us_;
  int64_t idle_factor_;
  int64_t next_us_ = 0;
  int64_t last_duration_us_ = 0;
  bool running_ = false;
};

} // namespace queen::net
