#include "net/daemon/frontend.hpp"

#include "actors/runtime/caf_internals/thread_name.hpp"
#include "net/api/peer_queries.hpp"
#include "net/daemon/clock_driver.hpp"
#include "net/metrics/node_metrics.hpp"

#include <boost/asio/post.hpp>
#include <spdlog/spdlog.h>

#include <csignal>
#include <utility>

namespace queen::net {

namespace {

constexpr auto tick_interval = std::chrono::milliseconds(100);
constexpr int ticks_per_poll = 10;
// A leadership transfer takes a few round trips. The limit applies when no
// other node can take over.
constexpr auto transfer_timeout = std::chrono::milliseconds(500);

} // namespace

frontend::frontend(event_loop& loop, size_t threads, worker_pool& workers,
                   const node_services& services,
                   const gateway_settings& settings,
                   std::shared_ptr<client_tls> tls,
                   std::optional<auth_config> auth)
  : io_(loop.io()), shared_(io_, services, settings),
    primary_(loop, workers, shared_, tls, auth,
             threads == 1 ? http_worker::thread_role::only
                          : http_worker::thread_role::primary),
    services_(shared_.services()), tls_(std::move(tls)), auth_(std::move(auth)),
    timer_(io_), transfer_poller_(io_), stop_signals_(io_, SIGTERM, SIGINT),
    hangup_signal_(io_, SIGHUP), events_(services_), probe_(services_) {
  std::vector<http_server*> servers;
  while (threads_.size() + 1 < threads) {
    auto thread = std::make_unique<worker_thread>();
    thread->worker =
      std::make_unique<http_worker>(thread->loop, workers, shared_, tls_, auth_,
                                    http_worker::thread_role::secondary);
    servers.push_back(&thread->worker->server());
    threads_.push_back(std::move(thread));
  }
  primary_.server().share_with(std::move(servers));
  services_.metrics.run_with(services_.read, services_.post);
  services_.metrics.tick();
  services_.node.set_query_handler(
    [&services = services_](auto query, auto respond) {
      services.post(
        [&services, query = std::move(query), respond = std::move(respond)] {
          serve_peer_query(services, query, respond);
        });
    });
}

frontend::~frontend() {
  services_.node.set_query_handler({});
  join();
  shared_.stop();
}

void frontend::set_clock_driver(clock_driver& clock) {
  shared_.set_clock_advancer(
    [&clock](auto step, auto done) { clock.advance(step, std::move(done)); });
}

result<uint16_t> frontend::start() {
  const auto port = TRY(primary_.server().listen());
  for (auto& thread : threads_) {
    thread->worker->server().serve();
    thread->thread = std::thread{[&loop = thread->loop] {
      actors::set_thread_name("http");
      loop.run();
    }};
  }
  if (tls_ || auth_)
    credential_reader_.emplace("credentials", ticks_per_poll * tick_interval,
                               [this] { reload_credentials(); });
  tick();
  await_hangup();
  stop_signals_.async_wait([this](auto failure, int) {
    if (!failure)
      stop();
  });
  return port;
}

void frontend::await_hangup() {
  hangup_signal_.async_wait([this](auto failure, int) {
    if (failure)
      return;
    spdlog::info("SIGHUP: reloading the certificate and token keys");
    if (auth_)
      auth_->keys->reload(std::chrono::steady_clock::now());
    if (credential_reader_)
      credential_reader_->wake();
    await_hangup();
  });
}

void frontend::reload_credentials() {
  if (auth_)
    auth_->keys->reload_file();
  if (tls_)
    if (auto reloaded = tls_->reload(); !reloaded)
      spdlog::warn("{}; keeping the previous certificate",
                   reloaded.reason().detail);
}

void frontend::for_each_worker(
  const std::function<void(http_worker&)>& action) {
  action(primary_);
  for (auto& thread : threads_)
    asio::post(thread->loop.io(),
               [action, worker = thread->worker.get()] { action(*worker); });
}

// -- shutdown -----------------------------------------------------------------

void frontend::stop() {
  spdlog::info(
    "shutting down: closing the listener and finishing requests in flight");
  shared_.health().drain();
  // End long polls first, so that their leases are released while this node
  // still leads.
  for_each_worker([](auto& worker) { worker.gateway().drain(); });
  transfer_leadership([this] {
    stop_workers([this] {
      // Another node may have transferred leadership back in the meantime.
      transfer_leadership([this] {
        join();
        io_.stop();
      });
    });
  });
}

void frontend::stop_workers(std::function<void()> done) {
  workers_stopping_ = threads_.size() + 1;
  auto on_stopped = [this, done = std::move(done)] {
    if (--workers_stopping_ == 0)
      done();
  };
  for_each_worker([this, on_stopped](auto& worker) {
    worker.stop([this, on_stopped] { asio::post(io_, on_stopped); });
  });
}

void frontend::join() {
  for (auto& thread : threads_) {
    thread->loop.io().stop();
    if (thread->thread.joinable())
      thread->thread.join();
  }
}

// Requests are served during the transfer, and forwarded to the new leader
// after it.
void frontend::transfer_leadership(std::function<void()> done) {
  services_.node.transfer_leaderships();
  transfer_poller_.until([this] { return !services_.node.leads_others(); },
                         transfer_timeout, std::move(done));
}

// -- periodic work ------------------------------------------------------------

/// Runs once a second.
void frontend::poll_external_state() {
  // Here, so that the limit and the metrics change in the same tick.
  disk_used_percent_ = services_.metrics.maintenance().storage.used_percent;
  services_.metrics.tick();
  events_.poll();
  log_disk_speed();
  if (auth_)
    auth_->keys->tick(std::chrono::steady_clock::now());
}

/// A stalled node cannot tell its peers, to which it looks unreachable.
void frontend::log_disk_speed() {
  const bool is_slow =
    services_.node.log_stats().monitor.is_slow(services_.env.steady_us());
  if (std::exchange(disk_was_slow_, is_slow) == is_slow)
    return;
  if (is_slow)
    spdlog::warn("the disk is slow or stalled: syncs of the log take too long");
  else
    spdlog::info("the disk is fast again");
}

void frontend::tick() {
  if (ticks_++ % ticks_per_poll == 0)
    poll_external_state();
  shared_.health().set_has_token_keys(!auth_ || auth_->keys->is_ready());
  services_.node.tick();
  const bool disk_full =
    disk_used_percent_ >= shared_.settings().disk_high_percent;
  services_.node.set_storage_full(disk_full);
  shared_.health().tick(std::chrono::steady_clock::now(), disk_full);
  for_each_worker([disk_full](auto& worker) { worker.tick(disk_full); });
  timer_.expires_after(tick_interval);
  timer_.async_wait([this, due = timer_.expiry()](auto failure) {
    if (failure)
      return;
    services_.metrics.record_loop_lag(
      std::chrono::duration_cast<std::chrono::milliseconds>(
        std::chrono::steady_clock::now() - due));
    tick();
  });
}

} // namespace queen::net
