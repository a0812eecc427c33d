// A mutex that lets a test decide the order in which threads take it.

#pragma once

#include <mutex>

namespace queen::persistence {

/// Runs one thread at a time.
class thread_scheduler {
public:
  virtual ~thread_scheduler() = default;
  /// May run other threads first, and must if the caller is `blocked`.
  virtual void yield(bool blocked) = 0;
};

class schedulable_mutex {
public:
  /// Call while no other thread uses the mutex. Null makes it a plain one.
  void set_scheduler(thread_scheduler* scheduler) { scheduler_ = scheduler; }

  void lock() {
    if (!scheduler_) [[likely]]
      return mutex_.lock();
    scheduler_->yield(false);
    while (!mutex_.try_lock())
      scheduler_->yield(true);
  }
  bool try_lock() { return mutex_.try_lock(); }
  void unlock() { mutex_.unlock(); }

private:
  std::mutex mutex_;
  thread_scheduler* scheduler_ = nullptr;
};

} // namespace queen::persistence
