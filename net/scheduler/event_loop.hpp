// Runs an io context whose thread sometimes does work that may block, such as a
// sync of the log. If that work stalls, a standby thread runs the handlers
// until it returns, so connections and timers never wait for a disk. Work that
// returns in time wakes no thread.
//
// Handlers never run concurrently, but they must not depend on their thread.

#pragma once

#include <boost/asio/io_context.hpp>

#include <atomic>
#include <functional>
#include <mutex>
#include <stop_token>

namespace queen::net {

class event_loop {
public:
  boost::asio::io_context& io() { return io_; }

  /// Returns when the context has stopped and no work is blocked.
  void run();

  /// False from `run_blocking` until its `on_done`. Only for handlers.
  bool may_block() const { return !on_done_; }
  /// Runs `work` right after the calling handler, and then `on_done` like a
  /// handler. `work` may overlap with handlers, so it must not touch their
  /// state. Precondition: `may_block()`.
  void run_blocking(std::function<void()> work, std::function<void()> on_done);

private:
  void run_work(std::unique_lock<std::mutex>& running);
  void stand_by(const std::stop_token& stop);

  boost::asio::io_context io_{1};
  std::mutex running_; // held by the thread that runs the handlers
  std::function<void()> work_, on_done_;
  uint64_t work_count_ = 0;
  std::atomic<uint64_t> current_work_{0}; // its number; 0: none is running
};

} // namespace queen::net
