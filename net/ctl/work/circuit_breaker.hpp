// Shares an `endpoint_health` among the slots, and blocks them while it admits
// no attempt. Thread-safe.

#pragma once

#include "net/ctl/work/endpoint_health.hpp"

#include <condition_variable>
#include <mutex>
#include <set>

namespace queen::ctl {

class circuit_breaker {
public:
  using admission = endpoint_health::admission;

  /// Blocks a slot before its pop.
  void wait_for_turn(int slot, const std::stop_token& stop) {
    std::unique_lock lock{mutex_};
    while (!stop.stop_requested()) {
      auto turn = next_turn(slot);
      auto has_changed = [&] { return next_turn(slot) != turn; };
      if (!turn)
        changed_.wait(lock, stop, has_changed);
      else if (clock::now() < *turn)
        changed_.wait_until(lock, stop, *turn, has_changed);
      else
        return;
    }
  }

  admission admit(const std::string& message_id) {
    std::lock_guard lock{mutex_};
    return health_.admit(message_id, clock::now());
  }

  /// `pause` holds back every slot.
  endpoint_health::verdict report(const admission& attempt,
                                  const std::string& message_id,
                                  attempt_result result,
                                  std::optional<std::chrono::seconds> pause) {
    std::lock_guard lock{mutex_};
    auto now = clock::now();
    if (pause)
      health_.pause_until(now + *pause);
    changed_.notify_all();
    return health_.report(attempt, message_id, result, now);
  }

  /// A slot that waits for an overdue request cannot probe, so another one
  /// does.
  void set_overdue(int slot, bool is_overdue) {
    std::lock_guard lock{mutex_};
    if (is_overdue)
      overdue_slots_.insert(slot);
    else
      overdue_slots_.erase(slot);
    changed_.notify_all();
  }

private:
  using clock = std::chrono::steady_clock;

  std::optional<endpoint_health::time_point> next_turn(int slot) const {
    const auto overdue_before =
      std::distance(overdue_slots_.begin(), overdue_slots_.lower_bound(slot));
    return health_.next_turn(slot - static_cast<int>(overdue_before));
  }

  std::mutex mutex_;
  std::condition_variable_any changed_;
  endpoint_health health_;
  std::set<int> overdue_slots_;
};

} // namespace queen::ctl
