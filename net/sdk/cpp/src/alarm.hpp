// Runs a callback at a deadline, on a thread of its own, while the owner's
// thread is busy in a handler.

#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>

namespace queen::sdk {

class alarm {
public:
  using time_point = std::chrono::steady_clock::time_point;

  explicit alarm(std::function<void()> callback)
    : callback_(std::move(callback)),
      thread_([this](const std::stop_token& stop) { run(stop); }) {}

  /// The callback runs no later than `deadline`. An earlier deadline stays, so
  /// the callback must check what is due and set the next one.
  void ring_by(time_point deadline) {
    std::lock_guard lock{mutex_};
    if (deadline >= deadline_)
      return;
    deadline_ = deadline;
    changed_.notify_one();
  }

private:
  void run(const std::stop_token& stop) {
    std::unique_lock lock{mutex_};
    while (!stop.stop_requested()) {
      auto now = std::chrono::steady_clock::now();
      if (auto awaited = deadline_; awaited > now) {
        changed_.wait_until(lock, stop,
                            std::min(awaited, now + std::chrono::hours{1}),
                            [&] { return deadline_ != awaited; });
        continue;
      }
      deadline_ = time_point::max();
      lock.unlock();
      callback_();
      lock.lock();
    }
  }

  std::function<void()> callback_;
  std::mutex mutex_;
  std::condition_variable_any changed_;
  time_point deadline_ = time_point::max();
  std::jthread thread_;
};

} // namespace queen::sdk
