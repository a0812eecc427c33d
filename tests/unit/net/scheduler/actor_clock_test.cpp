#include "net/scheduler/worker_pool.hpp"

#include "actors/runtime/caf_internals/spawn_closure.hpp"

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/after.hpp>
#include <caf/event_based_actor.hpp>
#include <catch2/catch.hpp>

#include <future>

namespace actor_clock_test {

using queen::net::worker_pool;

TEST_CASE("only an actor that set a timeout wakes the clock when it exits") {
  caf::actor_system_config config;
  config.load<worker_pool>();
  caf::actor_system system{config};
  auto& pool = dynamic_cast<worker_pool&>(system.scheduler());
  auto cancellations_after_exits = [&] {
    system.await_all_actors_done();
    pool.await_quiet();
    return pool.clock().cancellations();
  };

  for (int i = 0; i < 100; ++i)
    queen::actors::spawn_closure(system, [](caf::event_based_actor*) {});
  CHECK(cancellations_after_exits() == 0);

  std::promise<void> timed_out;
  queen::actors::spawn_closure(
    system, [&](caf::event_based_actor* self) -> caf::behavior {
      return {caf::after(std::chrono::milliseconds(1)) >> [&timed_out, self] {
        timed_out.set_value();
        self->quit();
      }};
    });
  timed_out.get_future().get();
  CHECK(cancellations_after_exits() == 1);
}

} // namespace actor_clock_test
