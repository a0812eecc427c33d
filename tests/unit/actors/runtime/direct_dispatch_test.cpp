#include "actors/runtime/direct_dispatch.hpp"

#include "actors/protocol/vote_messages.hpp"
#include "actors/runtime/inspection.hpp"

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/scheduler/test_coordinator.hpp>
#include <caf/scoped_actor.hpp>
#include <caf/typed_event_based_actor.hpp>
#include <catch2/catch.hpp>

#include <stdexcept>

namespace direct_dispatch_test {

using namespace queen::actors;

namespace {

constexpr sequence_number unlucky = 13;
using call_log = std::shared_ptr<std::vector<sequence_number>>;

struct listener : direct_receiver {
  listener(dispatch_table_ptr table, caf::scheduled_actor* self, call_log log)
    : direct_receiver(std::move(table), self), received(std::move(log)) {}
  using direct_receiver::take;
  void take(vote& message) override {
    if (message.sequence == unlucky)
      throw std::runtime_error("unlucky");
    received->push_back(message.sequence);
  }
  static actor_status inspect(bool) { return {}; }
  call_log received;
};

vote_collector::behavior_type listen(vote_collector::pointer self,
                                     dispatch_table_ptr table, call_log log) {
  auto impl =
    std::make_shared<listener>(std::move(table), self, std::move(log));
  enable_inspection(self, impl.get());
  return {[impl](vote& message) { impl->take(message); }};
}

vote vote_for(sequence_number sequence) {
  vote out;
  out.sequence = sequence;
  return out;
}

} // namespace

TEST_CASE(
  "an idle actor is called directly, and a busy one gets messages in order") {
  caf::actor_system_config config;
  config.set("scheduler.policy", caf::atom("testing"));
  caf::actor_system system{config};
  auto& scheduler =
    dynamic_cast<caf::scheduler::test_coordinator&>(system.scheduler());
  caf::scoped_actor sender{system};
  const auto lanes = std::make_shared<lane_tables>(2);
  const dispatch_table_ptr table{lanes, &lanes->lanes[0]};
  const dispatch_table_ptr other_table{lanes, &lanes->lanes[1]};
  auto received = std::make_shared<std::vector<sequence_number>>();
  auto receiver = system.spawn(listen, table, received);
  using sequences = std::vector<sequence_number>;

  send_or_call(table, sender.ptr(), receiver,
               vote_for(1)); // not initialized yet
  CHECK(received->empty());
  scheduler.run();
  CHECK(*received == sequences{1});
  send_or_call(table, sender.ptr(), receiver, vote_for(2));
  CHECK(*received == sequences{1, 2});
  sender->send(receiver, vote_for(3));
  send_or_call(table, sender.ptr(), receiver, vote_for(4));
  CHECK(*received == sequences{1, 2});
  scheduler.run();
  CHECK(*received == sequences{1, 2, 3, 4});

  // Across lanes, direct dispatch requires that one thread owns both.
  send_or_call(other_table, sender.ptr(), receiver, vote_for(5));
  CHECK(received->back() == 4);
  scheduler.run();
  lanes->single_threaded = true;
  send_or_call(other_table, sender.ptr(), receiver, vote_for(6));
  CHECK(*received == sequences{1, 2, 3, 4, 5, 6});

  // An exception fails the receiver, not the sender.
  sender->monitor(receiver);
  CHECK_NOTHROW(send_or_call(table, sender.ptr(), receiver, vote_for(unlucky)));
  scheduler.run();
  CHECK(table->find_idle(receiver.id()) == nullptr);
  std::string reason;
  sender->receive([&](const caf::down_msg& m) {
    reason = describe_exit_reason(m.reason, system);
  });
  CHECK(reason == "unlucky");
}

TEST_CASE("nested direct calls have a bounded depth") {
  caf::actor_system_config config;
  config.set("scheduler.policy", caf::atom("testing"));
  caf::actor_system system{config};
  const auto lanes = std::make_shared<lane_tables>(1);
  const dispatch_table_ptr table{lanes, &lanes->lanes[0]};
  std::vector<vote_collector> chain(20);
  for (auto& link : chain)
    link = system.spawn(listen, table, call_log{});
  dynamic_cast<caf::scheduler::test_coordinator&>(system.scheduler()).run();
  size_t depth = 0;
  std::function<void()> call_next = [&] {
    if (auto* receiver = table->find_idle(chain.at(depth).id())) {
      ++depth;
      receiver->call(nullptr, call_next);
    }
  };
  call_next();
  CHECK(depth == 8);
  CHECK(table->find_idle(chain.back().id()) != nullptr);
}

TEST_CASE("dropping an actor's last handle does not modify its lane's table") {
  caf::actor_system_config config;
  config.set("scheduler.policy", caf::atom("testing"));
  caf::actor_system system{config};
  auto& scheduler =
    dynamic_cast<caf::scheduler::test_coordinator&>(system.scheduler());
  const auto lanes = std::make_shared<lane_tables>(1);
  const dispatch_table_ptr table{lanes, &lanes->lanes[0]};
  auto received = std::make_shared<std::vector<sequence_number>>();
  std::vector<vote_collector> receivers(100);
  for (auto& receiver : receivers)
    receiver = system.spawn(listen, table, received);
  scheduler.run();

  receivers.resize(1);
  REQUIRE(system.registry().running() == 1);
  CHECK(table->size() == 100);
  CHECK(table->find_idle(receivers[0].id()) != nullptr);
  // The next actor to start in the lane removes the stale entries.
  receivers.push_back(system.spawn(listen, table, received));
  scheduler.run();
  CHECK(table->size() == 2);
  for (auto& receiver : receivers)
    CHECK(table->find_idle(receiver.id()) != nullptr);
}

} // namespace direct_dispatch_test
