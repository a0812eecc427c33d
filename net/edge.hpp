// The broker as clients see it: one or more io threads that serve them, the
// clock of what happens now and then, and an end in order on SIGTERM.

#pragma once

#include "net/http/api/events.hpp"
#include "net/http_worker.hpp"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/signal_set.hpp>

#include <thread>

namespace queen::net {

class clock_mover;

class edge {
public:
  /// `threads` serve clients, the one that runs `io` among them.
  edge(asio::io_context& io, size_t threads, worker_pool& workers,
       const node_services& of, const gateway_settings& bounds,
       std::shared_ptr<client_tls> tls, std::optional<gate_parts> gate);
  ~edge();
  edge(const edge&) = delete;
  edge& operator=(const edge&) = delete;

  void move_time_by(clock_mover& clock);
  /// The port. From here on SIGTERM and SIGINT end the run of the io context,
  /// once everybody has an answer.
  result<uint16_t> start();

private:
  /// Beside the first one.
  struct further_worker {
    asio::io_context io{1};
    asio::executor_work_guard<asio::io_context::executor_type> runs_on{
      io.get_executor()};
    std::unique_ptr<http_worker> serves;
    std::thread thread;
  };
  /// On the thread of each.
  void tell_all(const std::function<void(http_worker&)>& what);
  void await_hangup();
  void reload_certificate();
  void stop();
  void end_all(std::function<void()> then);
  void join();
  void hand_over(std::function<void()> then);
  void look_around();
  void tick();

  asio::io_context& io_;
  read_executor readers_;
  http_worker first_;
  std::vector<std::unique_ptr<further_worker>> others_;
  const node_services& services_;
  std::shared_ptr<client_tls> tls_;
  std::optional<gate_parts> gate_;
  asio::steady_timer timer_;
  look_out handed_over_;
  asio::signal_set signals_, hangups_;
  unsigned disk_used_ = 0;
  int ticks_ = 0;
  size_t still_end_ = 0;
  node_events events_;
};

} // namespace queen::net
