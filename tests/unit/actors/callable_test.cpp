#include "actors/group/callable.hpp"

#include "actors/group/look.hpp"

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/scheduler/test_coordinator.hpp>
#include <caf/scoped_actor.hpp>
#include <caf/typed_event_based_actor.hpp>
#include <catch2/catch.hpp>

#include <stdexcept>

using namespace queen::actors;

namespace {

constexpr call_id unlucky = 13;
using heard = std::shared_ptr<std::vector<call_id>>;

struct listener : callable {
  listener(callables_ptr among, caf::scheduled_actor* self, heard into)
    : callable(std::move(among), self), all(std::move(into)) {}
  using callable::take;
  void take(vote& v) override {
    if (v.call == unlucky)
      throw std::runtime_error("unlucky");
    all->push_back(v.call);
  }
  static seen show(bool) { return {}; }
  heard all;
};

vote_collector::behavior_type listen(vote_collector::pointer self,
                                     callables_ptr among, heard into) {
  auto run =
    std::make_shared<listener>(std::move(among), self, std::move(into));
  answer_looks(self, run.get());
  return {[run](vote& v) { run->take(v); }};
}

vote about(call_id call) {
  vote out;
  out.call = call;
  return out;
}

} // namespace

TEST_CASE("an actor is called while it waits, and else gets mail in order") {
  caf::actor_system_config config;
  config.set("scheduler.policy", caf::atom("testing"));
  caf::actor_system system{config};
  auto& mail =
    dynamic_cast<caf::scheduler::test_coordinator&>(system.scheduler());
  caf::scoped_actor me{system};
  const auto lanes = std::make_shared<lane_tables>(2);
  const callables_ptr among{lanes, &lanes->lanes[0]};
  const callables_ptr beside{lanes, &lanes->lanes[1]};
  auto all = std::make_shared<std::vector<call_id>>();
  auto who = system.spawn(listen, among, all);
  using calls = std::vector<call_id>;

  hand(among, me.ptr(), who, about(1)); // it has not begun
  CHECK(all->empty());
  mail.run();
  CHECK(*all == calls{1});
  hand(among, me.ptr(), who, about(2));
  CHECK(*all == calls{1, 2});
  me->send(who, about(3));
  hand(among, me.ptr(), who, about(4));
  CHECK(*all == calls{1, 2});
  mail.run();
  CHECK(*all == calls{1, 2, 3, 4});

  // From another lane it gets mail, unless one thread has both.
  hand(beside, me.ptr(), who, about(5));
  CHECK(all->back() == 4);
  mail.run();
  lanes->together = true;
  hand(beside, me.ptr(), who, about(6));
  CHECK(*all == calls{1, 2, 3, 4, 5, 6});

  // It fails alone, as after mail.
  me->monitor(who);
  CHECK_NOTHROW(hand(among, me.ptr(), who, about(unlucky)));
  mail.run();
  CHECK(among->free(who.id()) == nullptr);
  std::string why;
  me->receive([&](const caf::down_msg& m) { why = text_of(m.reason, system); });
  CHECK(why == "unlucky");
}

TEST_CASE("who drops an actor's last handle leaves its lane's table alone") {
  caf::actor_system_config config;
  config.set("scheduler.policy", caf::atom("testing"));
  caf::actor_system system{config};
  auto& mail =
    dynamic_cast<caf::scheduler::test_coordinator&>(system.scheduler());
  const auto lanes = std::make_shared<lane_tables>(1);
  const callables_ptr among{lanes, &lanes->lanes[0]};
  auto all = std::make_shared<std::vector<call_id>>();
  std::vector<vote_collector> many(100);
  for (auto& one : many)
    one = system.spawn(listen, among, all);
  mail.run();

  many.resize(1);
  REQUIRE(system.registry().running() == 1);
  CHECK(among->size() == 100);
  CHECK(among->free(many[0].id()) != nullptr);
  // The next one that begins in the lane clears up.
  many.push_back(system.spawn(listen, among, all));
  mail.run();
  CHECK(among->size() == 2);
  for (auto& one : many)
    CHECK(among->free(one.id()) != nullptr);
}
