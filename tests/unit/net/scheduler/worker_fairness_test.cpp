// The work of scheduling stays linear, and long work lets others run.

#include "actors/runtime/lane_actor.hpp"
#include "net/scheduler/worker_pool.hpp"

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/send.hpp>
#include <catch2/catch.hpp>

namespace worker_fairness_test {

namespace {

using queen::net::worker_pool;
using receiver = caf::typed_actor<caf::reacts_to<int>>;

struct lanes_config : caf::actor_system_config {
  explicit lanes_config(size_t lanes) {
    load<worker_pool>();
    set("scheduler.max-threads", lanes);
  }
};

/// All in the first lane.
receiver spawn_receiver(caf::actor_system& system,
                        std::function<void(receiver::pointer, int)> handle) {
  using actor = queen::actors::lane_actor<receiver>;
  return system.spawn<actor>(
    size_t{0}, actor::body{[handle](receiver::pointer self) {
      return receiver::behavior_type{
        [handle, self](int value) { handle(self, value); }};
    }});
}

} // namespace

TEST_CASE("waking many actors at once moves each a bounded number of times") {
  constexpr size_t count = 5000;
  lanes_config config{3};
  caf::actor_system system{config};
  auto& pool = dynamic_cast<worker_pool&>(system.scheduler());
  pool.share_always();
  std::atomic<size_t> woken{0};
  std::vector<receiver> idle;
  for (size_t i = 0; i < count; ++i)
    idle.push_back(spawn_receiver(system, [&](auto, int) { ++woken; }));
  const auto sweeper = spawn_receiver(system, [&](auto self, int) {
    for (const auto& actor : idle)
      self->send(actor, 0);
  });
  pool.await_quiet();
  const auto before = pool.actors_moved();
  caf::anon_send(sweeper, 0);
  pool.await_quiet();
  CHECK(woken == count);
  CHECK(pool.actors_moved() - before < 2 * count);
}

TEST_CASE("an actor that keeps sending to itself lets others run") {
  constexpr int slices_max = 1'000'000;
  lanes_config config{GENERATE(size_t{1}, size_t{3})};
  caf::actor_system system{config};
  auto& pool = dynamic_cast<worker_pool&>(system.scheduler());
  std::atomic<bool> served{false};
  std::atomic<int> slices{0};
  const auto bystander =
    spawn_receiver(system, [&](auto, int) { served = true; });
  const auto reader = spawn_receiver(system, [&](auto self, int slice) {
    slices = slice;
    if (slice == 0)
      self->send(bystander, 0);
    if (!served && slice < slices_max)
      self->send(self, slice + 1);
  });
  pool.await_quiet();
  caf::anon_send(reader, 0);
  pool.await_quiet();
  CHECK(served);
  CHECK(slices < slices_max);
}

TEST_CASE("a chain of actors does not wait for long work at every step") {
  constexpr int chain_length = 40, slices_max = 100'000'000;
  lanes_config config{GENERATE(size_t{1}, size_t{3})};
  caf::actor_system system{config};
  auto& pool = dynamic_cast<worker_pool&>(system.scheduler());
  std::atomic<bool> served{false};
  std::atomic<int> slices{0}, interruptions{0};
  auto chain = spawn_receiver(system, [&](auto, int) { served = true; });
  for (int i = 0; i < chain_length; ++i)
    chain = spawn_receiver(system, [&, next = chain](auto self, int seen) {
      interruptions += slices != seen ? 1 : 0;
      self->send(next, slices.load());
    });
  const auto reader = spawn_receiver(system, [&](auto self, int slice) {
    slices = slice;
    if (slice == 0)
      self->send(chain, 0);
    if (!served && slice < slices_max)
      self->send(self, slice + 1);
  });
  pool.await_quiet();
  caf::anon_send(reader, 0);
  pool.await_quiet();
  CHECK(served);
  CHECK(interruptions < chain_length / 2);
}

} // namespace worker_fairness_test
