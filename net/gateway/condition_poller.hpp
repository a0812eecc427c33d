// Polls a condition on an I/O thread until it holds or a timeout expires.

#pragma once

#include "config/ensure.hpp"

#include <boost/asio/steady_timer.hpp>

#include <chrono>
#include <functional>

namespace queen::net {

class condition_poller {
public:
  explicit condition_poller(boost::asio::io_context& io) : timer_(io) {}

  /// One wait at a time. `on_done` may be called before this returns.
  void until(std::function<bool()> condition, std::chrono::milliseconds timeout,
             std::function<void()> on_done) {
    ENSURE(!waiting_);
    waiting_ = true;
    poll(std::move(condition), std::chrono::steady_clock::now() + timeout,
         std::move(on_done));
  }

private:
  static constexpr auto interval = std::chrono::milliseconds(5);

  void poll(std::function<bool()> condition,
            std::chrono::steady_clock::time_point deadline,
            std::function<void()> on_done) {
    if (condition() || std::chrono::steady_clock::now() >= deadline) {
      waiting_ = false;
      return on_done();
    }
    timer_.expires_after(interval);
    timer_.async_wait([this, condition = std::move(condition), deadline,
                       on_done = std::move(on_done)](auto) {
      poll(condition, deadline, on_done);
    });
  }

  boost::asio::steady_timer timer_;
  bool waiting_ = false;
};

} // namespace queen::net
