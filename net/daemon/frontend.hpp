// The HTTP front end: the io threads that serve clients, the node's periodic
// tick, and graceful shutdown on SIGTERM.

#pragma once

#include "net/api/diagnostics/events.hpp"
#include "net/daemon/http_worker.hpp"
#include "net/daemon/storage_probe.hpp"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/signal_set.hpp>

#include <thread>

namespace queen::net {

class clock_driver;

class frontend {
public:
  /// `threads` counts all io threads, including the one that runs `loop`.
  frontend(event_loop& loop, size_t threads, worker_pool& workers,
           const node_services& services, const gateway_settings& settings,
           std::shared_ptr<client_tls> tls, std::optional<auth_config> auth);
  ~frontend();
  frontend(const frontend&) = delete;
  frontend& operator=(const frontend&) = delete;

  void set_clock_driver(clock_driver& clock);
  /// Returns the listening port. From then on, SIGTERM and SIGINT stop the io
  /// context once every request has its response.
  result<uint16_t> start();

private:
  /// An io thread other than the primary one.
  struct worker_thread {
    event_loop loop;
    asio::executor_work_guard<asio::io_context::executor_type> keep_running{
      loop.io().get_executor()};
    std::unique_ptr<http_worker> worker;
    std::thread thread;
  };
  /// Runs `action` on each worker's own thread.
  void for_each_worker(const std::function<void(http_worker&)>& action);
  void await_hangup();
  /// Runs on `credential_reader_`.
  void reload_credentials();
  void stop();
  void stop_workers(std::function<void()> done);
  void join();
  void transfer_leadership(std::function<void()> done);
  void poll_external_state();
  void log_disk_speed();
  void tick();

  asio::io_context& io_;
  shared_services shared_;
  http_worker primary_;
  std::vector<std::unique_ptr<worker_thread>> threads_;
  const node_services& services_;
  std::shared_ptr<client_tls> tls_;
  std::optional<auth_config> auth_;
  asio::steady_timer timer_;
  condition_poller transfer_poller_;
  asio::signal_set stop_signals_, hangup_signal_;
  unsigned disk_used_percent_ = 0;
  bool disk_was_slow_ = false;
  int ticks_ = 0;
  size_t workers_stopping_ = 0;
  node_events events_;
  storage_probe probe_;
  std::optional<periodic_thread> credential_reader_;
};

} // namespace queen::net
