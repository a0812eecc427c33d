// Runs the steps of TLS handshakes in slices. A step can take milliseconds of
// CPU time, so a burst of new clients would otherwise stall the connected ones.
// Holds at most one step per connection. Belongs to one io thread.

#pragma once

#include <boost/asio/io_context.hpp>

#include <chrono>
#include <deque>
#include <functional>

namespace queen::net {

class handshake_queue {
public:
  using step = std::function<void()>;

  /// Must outlive the run of `io`.
  explicit handshake_queue(boost::asio::io_context& io) : io_(io) {}

  /// The newest and the oldest handshake start in turn. A health probe thus
  /// overtakes an earlier burst, and no client starves.
  void start(step first);
  /// A later step does not wait for handshakes that have not started.
  void resume(step next);

private:
  void schedule();
  void run_slice(std::chrono::steady_clock::time_point scheduled_at);
  void run_round();
  bool empty() const { return starting_.empty() && resuming_.empty(); }

  boost::asio::io_context& io_;
  std::deque<step> starting_, resuming_;
  bool scheduled_ = false;
  bool takes_newest_ = false;
};

} // namespace queen::net
