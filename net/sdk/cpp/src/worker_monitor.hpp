// What a worker is doing, for `worker::health`. Thread-safe.

#pragma once

#include "net/sdk/cpp/include/queen/worker.hpp"

#include <list>
#include <mutex>

namespace queen::sdk {

class worker_monitor {
public:
  using clock = std::chrono::steady_clock;

  /// Counts a handler call for as long as it lives.
  class handler_call {
  public:
    explicit handler_call(worker_monitor& monitor) : monitor_(monitor) {
      std::lock_guard lock{monitor.mutex_};
      entry_ = monitor.calls_.insert(monitor.calls_.end(), clock::now());
    }
    ~handler_call() {
      std::lock_guard lock{monitor_.mutex_};
      monitor_.calls_.erase(entry_);
    }
    handler_call(const handler_call&) = delete;
    handler_call& operator=(const handler_call&) = delete;

  private:
    worker_monitor& monitor_;
    std::list<clock::time_point>::iterator entry_;
  };

  template <class Change>
  void update(Change change) {
    std::lock_guard lock{mutex_};
    change(health_);
  }

  worker_health snapshot(const worker_options& options) {
    std::lock_guard lock{mutex_};
    auto now = clock::now();
    auto health = health_;
    health.slots = options.concurrency;
    health.running = static_cast<int>(calls_.size());
    for (auto began : calls_)
      health.stuck += now - began > options.timeout ? 1 : 0;
    if (!calls_.empty())
      health.oldest_handler =
        std::chrono::floor<std::chrono::milliseconds>(now - calls_.front());
    health.healthy = health.state == worker_health::phase::running &&
                     health.connected && health.stuck < health.slots;
    return health;
  }

private:
  std::mutex mutex_;
  worker_health health_;
  std::list<clock::time_point> calls_; // their starts, the oldest first
};

} // namespace queen::sdk
