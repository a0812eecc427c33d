// When the registry loads and unloads actors.

#include "tests/unit/actors/tenant_group/slow_node.hpp"

namespace actor_registry_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;
using namespace std::chrono_literals;

size_t running_actors(slow_node& node) {
  return node.inspected().system->registry().running();
}

void pass_idle_time(slow_node& node) {
  for (int minute = 0; minute < 30; ++minute)
    node.advance(60s);
}

TEST_CASE_METHOD(slow_node, "registry: a partition has one actor, and keeps "
                            "its offsets when that is unloaded") {
  push("q", {"a"});
  const auto loaded = running_actors(*this);
  push("q", {"a"});
  CHECK(running_actors(*this) == loaded);
  pass_idle_time(*this);
  CHECK(running_actors(*this) == loaded - 1);
  CHECK(std::get<transaction_reply>(execute(pushes("q", {"a"})))
          .pushes.at(0)
          .offset == 2);
}

TEST_CASE("registry: neither time nor the budget unloads a reservation") {
  slow_node node{
    1, [](node_settings& settings) { settings.loaded_actors_max = 1; }};
  auto command = node.pushes("q", {"a"});
  command.pushes[0].transaction_id = "id";
  node.begin(command);
  node.begin(node.pushes("q", {"b", "c", "d"}));
  pass_idle_time(node);
  CHECK(node.finish<transaction_reply>(node.begin(command)).reason ==
        abort_reason::duplicate);
}

TEST_CASE_METHOD(slow_node, "registry: a declined claim keeps nothing loaded") {
  push("q", {"a", "a", "a"});
  pass_idle_time(*this);
  const auto at_rest = running_actors(*this);
  execute(options({{"delayedProcessing", 3000}}));
  CHECK(std::get<pop_reply>(execute(pop_of_group("g", 1))).partitions.empty());
  pass_idle_time(*this);
  CHECK(running_actors(*this) == at_rest);
}

TEST_CASE_METHOD(slow_node, "registry: a group stays until the lease of a "
                            "cancelled pop is released") {
  push("q", {"a"});
  REQUIRE(consume("g").size() == 1);
  push("q", {"a"});
  auto request = pop_of_group("g");
  request.auto_ack = false;
  request.lease_seconds = 3600;
  const auto popping = begin(request);
  const auto released = std::make_shared<port>();
  caf::anon_send(
    node().tenant_group_of(0),
    cancel_request{std::make_shared<const command>(request), {released, 1}});
  pass_idle_time(*this);
  CHECK(!popping->reply); // a group that leaves drops it, which replies `retry`
  CHECK(!released->reply);
  resume_disk();
  CHECK(consume("g").size() == 1);
}

} // namespace actor_registry_test
