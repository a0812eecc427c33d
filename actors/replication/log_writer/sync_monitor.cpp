#include "actors/replication/log_writer/sync_monitor.hpp"

#include "config/ensure.hpp"

#include <algorithm>

namespace queen::actors {

void sync_monitor::on_started(int64_t now_us, uint64_t bytes) {
  const std::lock_guard lock{mutex_};
  due_us_ = now_us + static_cast<int64_t>(bytes / bytes_per_us);
}

void sync_monitor::on_finished(int64_t now_us) {
  const std::lock_guard lock{mutex_};
  ENSURE(due_us_.has_value());
  const auto late_us = now_us - due_us_.value_or(now_us);
  due_us_.reset();
  if (has_recovered(now_us))
    slow_at_us_.reset();
  if (late_us < slow_us) {
    slow_syncs_ = 0;
    return;
  }
  slow_syncs_ = std::min(slow_syncs_ + 1, slow_syncs_min);
  if (slow_at_us_ || late_us >= stall_us || slow_syncs_ == slow_syncs_min)
    slow_at_us_ = now_us;
}

bool sync_monitor::is_slow(int64_t now_us) const {
  const std::lock_guard lock{mutex_};
  return (due_us_ && now_us - *due_us_ >= stall_us) || !has_recovered(now_us);
}

bool sync_monitor::is_stalled(int64_t now_us) const {
  const std::lock_guard lock{mutex_};
  return due_us_ && now_us - *due_us_ >= unavailable_us;
}

bool sync_monitor::has_recovered(int64_t now_us) const {
  return !slow_at_us_ ||
         (slow_syncs_ == 0 && now_us - *slow_at_us_ >= recovery_us);
}

} // namespace queen::actors
