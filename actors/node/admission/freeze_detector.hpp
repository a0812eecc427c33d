// Notices that this thread has not run for a while, and so tells since when a
// request that it has read may have waited in a socket. It watches cluster
// time, which also advances if the machine's own clocks stood still. Pure.

#pragma once

#include "actors/domain/ids.hpp"

#include <algorithm>
#include <deque>

namespace queen::actors {

class freeze_detector {
public:
  static constexpr domain::time_us freeze_min_us = domain::second_us / 4;
  /// After a freeze, the thread has read its sockets within so many ticks.
  static constexpr size_t backlog_ticks = 20;
  /// The same after less than a second, in which fewer requests have arrived.
  static constexpr size_t short_backlog_ticks = 3;
  /// For so long, a request may wait for its body, for memory or for a check of
  /// its scope, and still be dated back.
  static constexpr domain::time_us remembered_us = 600 * domain::second_us;
  /// TCP doubles its wait after each lost segment, up to this limit.
  static constexpr domain::time_us retransmission_max_us =
    120 * domain::second_us;

  /// Call every 100 ms.
  void tick(domain::time_us now) {
    ++ticks_;
    const auto backlog = now - last_tick_ < domain::second_us
                           ? short_backlog_ticks
                           : backlog_ticks;
    if (is_freeze(now))
      freezes_.push_back({last_tick_, now, ticks_ + backlog});
    while (!freezes_.empty() && freezes_.front().until_tick <= ticks_) {
      past_freezes_.push_back(
        {freezes_.front().start, freezes_.front().end, now});
      freezes_.pop_front();
    }
    while (!past_freezes_.empty() &&
           now - past_freezes_.front().backlog_read_at > remembered_us)
      past_freezes_.pop_front();
    last_tick_ = now;
  }
  /// The start of the oldest freeze that may have held a request whose first
  /// bytes were read `age_us` ago, or `now`. Before these bytes, its connection
  /// had been silent for `silence_us`.
  domain::time_us held_since(domain::time_us now, int64_t age_us = 0,
                             int64_t silence_us = 0) const {
    const auto read_at = now - age_us;
    const auto silent_since = read_at - std::max<int64_t>(0, silence_us);
    auto past =
      std::partition_point(past_freezes_.begin(), past_freezes_.end(),
                           [&](const past_freeze& candidate) {
                             return candidate.backlog_read_at <= silent_since;
                           });
    for (; past != past_freezes_.end(); ++past)
      if (read_at < past->retransmitted_by())
        return past->start;
    if (!freezes_.empty())
      return freezes_.front().start;
    return is_freeze(now) ? last_tick_ : now;
  }

private:
  struct freeze {
    domain::time_us start = 0, end = 0;
    uint64_t until_tick = 0;
  };
  struct past_freeze {
    domain::time_us start = 0, end = 0;
    domain::time_us backlog_read_at = 0;

    /// A frozen machine drops segments, and gets them again up to as long after
    /// the freeze as it has lasted.
    domain::time_us retransmitted_by() const {
      return backlog_read_at + std::min(end - start, retransmission_max_us);
    }
  };
  bool is_freeze(domain::time_us now) const {
    return last_tick_ != 0 && now - last_tick_ >= freeze_min_us;
  }

  std::deque<freeze> freezes_;
  std::deque<past_freeze> past_freezes_;
  domain::time_us last_tick_ = 0;
  uint64_t ticks_ = 0;
};

} // namespace queen::actors
