// An actor's earliest pending wakeup. Timers cannot be cancelled, so a new one
// is set only if it is earlier. Pure.

#pragma once

#include "actors/domain/ids.hpp"

namespace queen::actors {

class wakeup_timer {
public:
  /// Returns true if the caller must set a timer. `at` is 0 for never.
  [[nodiscard]] bool arm(domain::time_us at, domain::time_us now) {
    if (at == 0 || (pending_ > now && pending_ <= at))
      return false;
    pending_ = at;
    return true;
  }
  /// A timer may fire early (see wake_at), and must then be set again.
  void fired(domain::time_us scheduled_at) {
    if (scheduled_at == pending_)
      pending_ = 0;
  }

private:
  domain::time_us pending_ = 0;
};

} // namespace queen::actors
