// Notices that this thread has not run for a while, and so tells since when a
// request that it reads now may have waited in a socket. It watches cluster
// time, which also advances if the machine's own clocks stood still. Pure.

#pragma once

#include "actors/domain/ids.hpp"

#include <deque>

namespace queen::actors {

class freeze_detector {
public:
  static constexpr domain::time_us freeze_min_us = domain::second_us / 4;
  /// After a freeze, the thread has read its sockets within so many ticks.
  static constexpr size_t backlog_ticks = 20;
  /// The same after less than a second, in which fewer requests have arrived.
  static constexpr size_t short_backlog_ticks = 3;

  /// Call every 100 ms.
  void tick(domain::time_us now) {
    ++ticks_;
    const auto backlog = now - last_tick_ < domain::second_us
                           ? short_backlog_ticks
                           : backlog_ticks;
    if (is_freeze(now))
      freezes_.push_back({last_tick_, ticks_ + backlog});
    while (!freezes_.empty() && freezes_.front().until_tick <= ticks_)
      freezes_.pop_front();
    last_tick_ = now;
  }
  /// The start of the oldest recent freeze, or `now`.
  domain::time_us held_since(domain::time_us now) const {
    if (!freezes_.empty())
      return freezes_.front().start;
    return is_freeze(now) ? last_tick_ : now;
  }

private:
  struct freeze {
    domain::time_us start = 0;
    uint64_t until_tick = 0;
  };
  bool is_freeze(domain::time_us now) const {
    return last_tick_ != 0 && now - last_tick_ >= freeze_min_us;
  }

  std::deque<freeze> freezes_;
  domain::time_us last_tick_ = 0;
  uint64_t ticks_ = 0;
};

} // namespace queen::actors
