// What a leadership's actors share goes when they have ended, the store too.

#include "actors/group/group_context.hpp"
#include "actors/group/lane_actor.hpp"

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/scheduler/test_coordinator.hpp>
#include <caf/send.hpp>
#include <catch2/catch.hpp>

using namespace queen::actors;

TEST_CASE("an actor that has ended keeps nothing and is kept by nothing") {
  caf::actor_system_config config;
  config.set("scheduler.policy", caf::atom("testing"));
  caf::actor_system system{config};
  auto context = std::make_shared<group_context>();
  const planned_listener who = system.spawn<lane_actor<planned_listener>>(
    size_t{0}, [context](auto) -> planned_listener::behavior_type {
      return {[context](const planned_append&) {}};
    });
  caf::anon_send_exit(who, caf::exit_reason::user_shutdown);
  dynamic_cast<caf::scheduler::test_coordinator&>(system.scheduler()).run();
  // A timer holds a handle like this one until it is due.
  CHECK(context.use_count() == 1);

  consumer_directory consumers;
  consumers.waits(1, who, true);
  consumers.close();
  CHECK(consumers.waiting(1).empty());
  consumers.waits(2, who, true);
  CHECK(consumers.waiting(2).empty());
}
