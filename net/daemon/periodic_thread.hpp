// Repeats work that may wait for a disk, away from the threads that own
// connections. The destructor waits for a run in progress.

#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <thread>

namespace queen::net {

class periodic_thread {
public:
  /// The first run comes after one interval.
  periodic_thread(const char* name, std::chrono::milliseconds interval,
                  std::function<void()> work);
  /// Requests a run without waiting for the interval. Thread-safe.
  void wake();

private:
  /// Returns false if the thread must end.
  bool sleep(const std::stop_token& stop, std::chrono::milliseconds interval);

  std::mutex mutex_;
  std::condition_variable_any wakeup_;
  bool woken_ = false;
  std::jthread thread_; // last, so that it ends first
};

} // namespace queen::net
