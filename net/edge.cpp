#include "net/edge.hpp"

#include "net/clock_mover.hpp"
#include "net/http/api/ask_nodes.hpp"
#include "net/http/metrics/numbers.hpp"

#include <boost/asio/post.hpp>
#include <caf/detail/set_thread_name.hpp>
#include <spdlog/spdlog.h>

#include <csignal>

namespace queen::net {

namespace {

constexpr auto tick_every = std::chrono::milliseconds(100);
constexpr int ticks_between_looks = 10;
// Handing leaderships over takes a few round trips; without a node that can
// take them it is not waited for longer than this.
constexpr auto hand_over_max = std::chrono::milliseconds(500);
// So many long lists are made at once.
constexpr size_t readers = 4;
// Further read-only queries are rejected with 429.
constexpr size_t queued_reads_max = 1024;

} // namespace

edge::edge(asio::io_context& io, size_t threads, worker_pool& workers,
           const node_services& of, const gateway_settings& bounds,
           std::shared_ptr<client_tls> tls, std::optional<gate_parts> gate)
  : io_(io), readers_(readers, queued_reads_max),
    first_(io, workers, of, readers_, bounds, tls, gate, nullptr, threads == 1),
    services_(first_.gateway().services()), tls_(std::move(tls)),
    gate_(std::move(gate)), timer_(io), handed_over_(io),
    signals_(io, SIGTERM, SIGINT), hangups_(io, SIGHUP), events_(services_) {
  std::vector<http_server*> servers;
  while (others_.size() + 1 < threads) {
    auto more = std::make_unique<further_worker>();
    more->serves = std::make_unique<http_worker>(
      more->io, workers, of, readers_, bounds, tls_, gate_, &first_, false);
    servers.push_back(&more->serves->server());
    others_.push_back(std::move(more));
  }
  first_.server().share_with(std::move(servers));
  services_.numbers.run_with(services_.read, services_.post);
  services_.numbers.tick();
  services_.node.answer_others([&of = services_](auto what, auto say) {
    of.post([&of, what = std::move(what), say = std::move(say)] {
      answer_question(of, what, say);
    });
  });
}

edge::~edge() {
  services_.node.answer_others({});
  join();
  readers_.stop();
}

void edge::move_time_by(clock_mover& clock) {
  auto by_it = [&clock](auto by, auto answer) {
    clock.move(by, std::move(answer));
  };
  first_.gateway().move_time_by(by_it);
  for (auto& other : others_)
    other->serves->gateway().move_time_by(by_it);
}

result<uint16_t> edge::start() {
  auto port = first_.server().listen();
  if (!port)
    return port;
  for (auto& other : others_) {
    other->serves->server().serve();
    other->thread = std::thread{[&io = other->io] {
      caf::detail::set_thread_name("http");
      io.run();
    }};
  }
  tick();
  await_hangup();
  signals_.async_wait([this](auto failed, int) {
    if (!failed)
      stop();
  });
  return port;
}

void edge::await_hangup() {
  hangups_.async_wait([this](auto failed, int) {
    if (failed)
      return;
    spdlog::info("SIGHUP: reloading the certificate and token keys");
    if (gate_)
      gate_->keys->reload(std::chrono::steady_clock::now());
    reload_certificate();
    await_hangup();
  });
}

void edge::reload_certificate() {
  if (tls_)
    if (auto read = tls_->look_again(); !read)
      spdlog::warn("{}; the certificate from before goes on",
                   read.reason().detail);
}

void edge::tell_all(const std::function<void(http_worker&)>& what) {
  what(first_);
  for (auto& other : others_)
    asio::post(other->io, [what, to = other->serves.get()] { what(*to); });
}

// -- the end ------------------------------------------------------------------

void edge::stop() {
  spdlog::info("stopping: no new requests, those in flight are answered");
  // Polls end first: what they are about to take is given back here, while
  // this node still leads.
  tell_all([](auto& each) { each.gateway().drain(); });
  hand_over([this] {
    end_all([this] {
      // Another node may have handed leadership back meanwhile.
      hand_over([this] {
        join();
        io_.stop();
      });
    });
  });
}

void edge::end_all(std::function<void()> then) {
  still_end_ = others_.size() + 1;
  auto one_more = [this, then = std::move(then)] {
    if (--still_end_ == 0)
      then();
  };
  tell_all([this, one_more](auto& each) {
    each.end([this, one_more] { asio::post(io_, one_more); });
  });
}

void edge::join() {
  for (auto& other : others_) {
    other->io.stop();
    if (other->thread.joinable())
      other->thread.join();
  }
}

// Calls go on while another node takes over, and then to that one.
void edge::hand_over(std::function<void()> then) {
  services_.node.step_aside();
  handed_over_.until([this] { return !services_.node.leads_others(); },
                     hand_over_max, std::move(then));
}

// -- now and then -------------------------------------------------------------

/// Once a second: what others may have changed.
void edge::look_around() {
  if (auto used = services_.disk.used_percent(services_.settings.directory))
    disk_used_ = *used;
  services_.numbers.tick();
  events_.look();
  if (gate_)
    gate_->keys->tick(std::chrono::steady_clock::now());
  reload_certificate();
}

void edge::tick() {
  if (ticks_++ % ticks_between_looks == 0)
    look_around();
  services_.node.tick();
  tell_all([used = disk_used_](auto& each) { each.tick(used); });
  timer_.expires_after(tick_every);
  timer_.async_wait([this, due = timer_.expiry()](auto failed) {
    if (failed)
      return;
    services_.numbers.late(
      std::chrono::duration_cast<std::chrono::milliseconds>(
        std::chrono::steady_clock::now() - due));
    tick();
  });
}

} // namespace queen::net
