// Reads that run on the leader: what wakes a waiting fetch, and cancellation.

#include "actors/tenant_group/tenant_group_actor.hpp"
#include "tests/unit/actors/diagnostics/test_node.hpp"

namespace query_actor_test {

using namespace queen;
using namespace queen::actors;

namespace {

domain::fetch waiting_fetch(const std::string& queue,
                            const std::string& partition,
                            domain::offset_t offset) {
  domain::fetch out;
  out.tenant = domain::default_tenant();
  out.entries.push_back({queue, partition, offset});
  out.max_wait_ms = 60'000;
  return out;
}

std::shared_ptr<test_node::port> start(test_node& node,
                                       domain::command command) {
  auto receiver = std::make_shared<test_node::port>();
  node.send(std::move(command), receiver);
  node.run();
  return receiver;
}

size_t records_of(const test_node::port& receiver) {
  REQUIRE(receiver.reply);
  return std::get<domain::fetch_reply>(*receiver.reply)
    .entries.at(0)
    .records.size();
}

} // namespace

TEST_CASE("idle fetches add no work to pushes into other partitions") {
  test_node node;
  node.push("orders", {"busy", "idle"});
  auto activations_per_push = [&] {
    node.send(node.pushes("orders", {"busy"}),
              std::make_shared<test_node::port>());
    return node.run();
  };
  const auto alone = activations_per_push();
  std::vector<std::shared_ptr<test_node::port>> waiters;
  for (int i = 0; i < 50; ++i) {
    waiters.push_back(start(node, waiting_fetch("orders", "idle", 1)));
    start(node, waiting_fetch("orders", "missing", 0));
    start(node, waiting_fetch("missing", "busy", 0));
  }
  CHECK(activations_per_push() <= alone);
  node.push("orders", {"idle"});
  for (auto& waiter : waiters)
    CHECK(records_of(*waiter) == 1);
}

TEST_CASE("a fetch wakes for a queue or partition that is created later") {
  test_node node;
  auto waiter = start(node, waiting_fetch("orders", "p", 0));
  SECTION("both at once") {}
  SECTION("the queue first") {
    node.push("orders", {"other"});
  }
  SECTION("after the queue was deleted") {
    node.push("orders", {"other"});
    domain::delete_queue deletion;
    deletion.tenant = domain::default_tenant();
    deletion.queue = "orders";
    node.execute(deletion);
  }
  CHECK_FALSE(waiter->reply);
  node.push("orders", {"p"});
  CHECK(records_of(*waiter) == 1);
}

TEST_CASE("a read on the leader ends when its client leaves") {
  test_node node;
  std::vector<std::string> partitions;
  for (int i = 0; i < 3000; ++i)
    partitions.push_back(std::to_string(i));
  domain::command read = waiting_fetch("orders", "p", 0);
  SECTION("a waiting fetch") {}
  SECTION("a list that needs several slices") {
    node.push("orders", partitions);
    read = domain::list_queues{domain::default_tenant()};
  }
  auto command = std::make_shared<const domain::command>(std::move(read));
  auto receiver = std::make_shared<test_node::port>();
  auto tenant_group = node.node().tenant_group_of(0);
  caf::anon_send(tenant_group, submit{{{command, {receiver, 1}}}});
  caf::anon_send(tenant_group, cancel_request{command});
  node.run();
  REQUIRE(receiver->reply);
  CHECK(std::get<error>(*receiver->reply).detail == "the read was cancelled");
}

TEST_CASE("a page of timers ends at the size limit of a reply") {
  constexpr size_t timer_count = 10, payload_bytes = 1000;
  test_node node{1, [](node_settings& settings) {
                   settings.limits.reply_bytes_max = 3 * payload_bytes;
                 }};
  auto request = node.pushes("orders", {});
  for (size_t i = 0; i < timer_count; ++i) {
    auto& timer = request.timers.emplace_back();
    timer.queue = "orders";
    timer.timer_key = std::to_string(i);
    timer.delay_us = 60'000'000;
    timer.payload = domain::slice::own(std::string(payload_bytes, '1'));
  }
  node.execute(request);
  domain::list_timers list;
  list.tenant = domain::default_tenant();
  list.queue = "orders";
  const auto page = std::get<domain::list_timers_reply>(node.execute(list));
  CHECK(page.truncated);
  CHECK_FALSE(page.rows.empty());
  CHECK(page.rows.size() < timer_count / 2);
}

} // namespace query_actor_test
