#include "net/scheduler/worker_pool.hpp"

#include "actors/runtime/caf_internals/spawn_closure.hpp"
#include "actors/runtime/io_actor.hpp"

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/send.hpp>
#include <catch2/catch.hpp>

#include <atomic>
#include <future>

namespace worker_pool_test {

namespace {

using queen::net::worker_pool;

constexpr int rounds = 2000;

// Sends each number back, one less.
caf::behavior player(caf::event_based_actor* self, std::atomic<int>* played) {
  return {[self, played](caf::strong_actor_ptr other, int left) {
    ++*played;
    auto partner = caf::actor_cast<caf::actor>(other);
    auto me = caf::actor_cast<caf::strong_actor_ptr>(self);
    if (left > 0)
      self->send(partner, me, left - 1);
    else
      self->send_exit(partner, caf::exit_reason::user_shutdown);
    if (left <= 1)
      self->quit();
  }};
}

// As anon_send, for who is there itself.
template <class Handle, class... Ts>
void send_through(worker_pool::inline_executor& here, const Handle& to,
                  Ts... what) {
  caf::actor_cast<caf::strong_actor_ptr>(to)->enqueue(
    caf::make_mailbox_element(nullptr, caf::make_message_id(), {},
                              std::move(what)...),
    &here);
}

struct pool_config : caf::actor_system_config {
  explicit pool_config(size_t threads) {
    load<worker_pool>();
    set("scheduler.max-threads", threads);
  }
};

worker_pool& pool_of(caf::actor_system& system) {
  return dynamic_cast<worker_pool&>(system.scheduler());
}

} // namespace

TEST_CASE(
  "a worker pool runs every actor to its end, on any number of threads") {
  auto threads = GENERATE(size_t{1}, size_t{3});
  constexpr int pairs = 50;
  std::atomic<int> played{0};
  {
    pool_config config{threads};
    caf::actor_system system{config};
    for (int n = 0; n < pairs; ++n) {
      auto one = system.spawn(player, &played);
      auto other = system.spawn(player, &played);
      caf::anon_send(one, caf::actor_cast<caf::strong_actor_ptr>(other),
                     rounds);
    }
  } // waits for the last of them
  CHECK(played == pairs * (rounds + 1));
}

TEST_CASE("a lane keeps its turn during a handler, and reports its CPU time") {
  pool_config config{1};
  caf::actor_system system{config};
  auto& pool = pool_of(system);
  std::vector<queen::net::lane_sample> samples;
  for (int handler = 0; handler < 2; ++handler) {
    queen::actors::spawn_closure(system, [&] {
      samples.push_back(pool.sample_lanes().at(0));
      auto later = samples.back();
      for (int n = 0; n < 1000000 && later.cpu_ns == samples.back().cpu_ns; ++n)
        later = pool.sample_lanes().at(0);
      samples.push_back(later);
    });
    pool.await_quiet();
  }
  REQUIRE(samples.size() == 4);
  CHECK(samples[0].turn == samples[1].turn);
  CHECK(samples[0].cpu_ns < samples[1].cpu_ns);
  CHECK(samples[1].turn != samples[2].turn);
  CHECK(pool.sample_lanes().at(0).turn == 0);
}

TEST_CASE("a guest runs what it wakes, and leaves the rest to the pool") {
  auto threads = GENERATE(size_t{1}, size_t{3});
  using clock = std::chrono::steady_clock;
  auto until = GENERATE(clock::time_point::min(), clock::time_point::max());
  constexpr int pairs = 50;
  std::atomic<int> played{0};
  {
    pool_config config{threads};
    caf::actor_system system{config};
    worker_pool::inline_executor here{pool_of(system)};
    for (int n = 0; n < pairs; ++n) {
      auto one = system.spawn(player, &played);
      auto other = system.spawn(player, &played);
      send_through(here, one, caf::actor_cast<caf::strong_actor_ptr>(other),
                   rounds);
      here.run(until);
    }
  }
  CHECK(played == pairs * (rounds + 1));
}

TEST_CASE("a worker pool delivers what was sent for later") {
  std::atomic<int> played{0};
  pool_config config{1};
  caf::actor_system system{config};
  auto one = system.spawn(player, &played);
  caf::delayed_anon_send(one, std::chrono::milliseconds{1},
                         caf::actor_cast<caf::strong_actor_ptr>(one), 0);
  system.await_all_actors_done();
  CHECK(played == 1);
}

namespace {

using runner = caf::typed_actor<caf::reacts_to<int>>;

} // namespace

TEST_CASE("an actor that blocks keeps no other from running") {
  auto threads = GENERATE(size_t{1}, size_t{3});
  bool with_guest = GENERATE(false, true);
  std::atomic<int> left{rounds};
  {
    pool_config config{threads};
    caf::actor_system system{config};
    std::promise<void> go_on;
    // Each round one waits until the other has run.
    auto other = queen::actors::spawn_closure(
      system, [&](runner::pointer) -> runner::behavior_type {
        return {[&](int) { std::exchange(go_on, {}).set_value(); }};
      });
    runner one =
      system.spawn<queen::actors::io_actor<runner>>([&](runner::pointer self) {
        return runner::behavior_type{[&, self](int) {
          auto gone_on = go_on.get_future();
          caf::anon_send(other, 0);
          gone_on.wait();
          if (--left > 0)
            return self->send(self, 0);
          self->send_exit(other, caf::exit_reason::user_shutdown);
          self->quit();
        }};
      });
    if (with_guest) {
      worker_pool::inline_executor here{pool_of(system)};
      send_through(here, one, 0);
      here.run(std::chrono::steady_clock::time_point::max());
    } else {
      caf::anon_send(one, 0);
    }
    one = nullptr;
    system.await_all_actors_done();
  }
  CHECK(left == 0);
}

} // namespace worker_pool_test
