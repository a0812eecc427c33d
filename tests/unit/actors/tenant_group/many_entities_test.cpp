// What a node keeps in memory, and how much work it does, with many partitions
// and consumer groups.

#include "actors/runtime/inspection.hpp"
#include "actors/tenant_group/registry_query.hpp"
#include "tests/unit/actors/diagnostics/test_node.hpp"

#include <set>

namespace many_entities_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;

namespace {

class entity_node : public test_node {
public:
  explicit entity_node(size_t loaded_actors_max = SIZE_MAX)
    : test_node(1, [loaded_actors_max](node_settings& settings) {
        settings.loaded_actors_max = loaded_actors_max;
        settings.slow_read_us = 0;
      }) {}

  size_t running_actors() { return inspected().system->registry().running(); }
  domain::pop pop_command(const std::string& group, uint32_t batch) {
    domain::pop request;
    request.request_id = pushes("q", {}).request_id;
    request.tenant = default_tenant();
    request.queue = "q";
    request.group = group;
    request.mode = subscription_mode::all;
    request.batch = request.partitions = batch;
    return request;
  }
  pop_reply pop(const std::string& group, uint32_t batch) {
    return std::get<pop_reply>(execute(pop_command(group, batch)));
  }
  void ack_all(const pop_reply& popped) {
    auto request = pushes("q", {});
    for (auto& partition : popped.partitions)
      for (auto& message : partition.messages)
        request.acks.push_back({std::string{message.transaction_id},
                                partition.id, popped.group,
                                to_string(popped.lease_id),
                                ack_status::completed, "", std::nullopt});
    REQUIRE(std::get<transaction_reply>(execute(request)).reason ==
            abort_reason::none);
  }
  live_actor partition_actor_of(partition_id id) {
    std::optional<live_actor> found;
    caf::anon_send(node().tenant_group_of(0),
                   registry_query{find_loaded{
                     {"partition", "0", std::to_string(id)},
                     [&](auto actor) { found = std::move(actor); }}});
    run();
    return found.value();
  }
  bool responds(const live_actor& actor) {
    std::optional<bool> has_status;
    auto on_status = [&](const auto& status) {
      has_status = status.has_value();
    };
    caf::anon_send(actor.handle, inspect_request{std::make_shared<inspect_port>(
                                                   true, false, on_status),
                                                 actor.binding});
    run();
    return has_status.value();
  }
  push_result push_id(const std::string& partition, const std::string& id) {
    auto request = pushes("q", {partition});
    request.kind = request_kind::push;
    request.pushes[0].transaction_id = id;
    return std::get<transaction_reply>(execute(request)).pushes.at(0);
  }
};

std::vector<std::string> partition_names(size_t count) {
  std::vector<std::string> out;
  for (size_t i = 0; i < count; ++i)
    out.push_back("p" + std::to_string(i));
  return out;
}

} // namespace

TEST_CASE(
  "loaded actors stay within the budget, and every message is delivered once") {
  constexpr size_t budget = 8, entities = 200;
  entity_node node{budget};
  node.push("q", {"first"});
  node.ack_all(node.pop("g", 1));
  const auto limit = node.running_actors() + budget;
  node.push("q", partition_names(entities)); // more than the budget at once
  CHECK(node.running_actors() <= limit);
  std::set<std::string> delivered;
  for (size_t i = 0; i < entities / 20; ++i) {
    auto popped = node.pop("g", 20);
    CHECK(node.running_actors() <= limit); // although the leases are live
    for (auto& partition : popped.partitions)
      CHECK(delivered.insert(partition.partition).second);
    node.ack_all(popped);
  }
  CHECK(delivered.size() == entities);
  CHECK(node.pop("g", 20).partitions.empty());
}

TEST_CASE("evicted leases leave after they have rejected an ack") {
  constexpr size_t budget = 8, groups = 300;
  entity_node node{budget};
  node.push("q", {"p"});
  const auto partition = node.pop("g", 1).partitions.at(0).id;
  const auto limit = node.running_actors() + budget;
  auto request = node.pushes("q", {});
  request.kind = request_kind::transaction;
  for (size_t i = 0; i < groups; ++i)
    request.acks.push_back({"id", partition, "g" + std::to_string(i),
                            std::nullopt, ack_status::completed, "",
                            std::nullopt});
  CHECK(std::get<transaction_reply>(node.execute(request)).reason ==
        abort_reason::rejected_ack);
  CHECK(node.running_actors() <= limit);
}

TEST_CASE("a rebound actor keeps no state, and ignores a late inspection") {
  entity_node node{1};
  node.push_id("first", "id");
  const auto first = node.partition_actor_of(1);
  node.push_id("second", "id"); // evicts the first
  CHECK_FALSE(node.responds(first));
  CHECK_FALSE(node.push_id("third", "id").duplicate);
  const auto third = node.partition_actor_of(3);
  REQUIRE(third.handle.id() == first.handle.id());
  CHECK(node.responds(third));
  CHECK_FALSE(node.responds(first));
}

TEST_CASE("spare actors exit when the node is idle") {
  entity_node node{80};
  const auto at_rest = node.running_actors() + 1; // the transaction actor
  node.push("q", partition_names(200));
  CHECK(node.running_actors() == at_rest + 80 + 10);
  for (int step = 0; step < 20; ++step)
    node.advance(std::chrono::seconds{60});
  CHECK(node.running_actors() == at_rest);
}

TEST_CASE("an evicted partition still deduplicates") {
  entity_node node{2};
  CHECK_FALSE(node.push_id("kept", "id").duplicate);
  node.push("q", partition_names(10));
  CHECK(node.push_id("kept", "id").duplicate);
}

TEST_CASE("a partition stays loaded while its write waits for the disk") {
  entity_node node;
  node.push("q", {"p"});
  auto send_push = [&] {
    auto request = node.pushes("q", {"p"});
    request.kind = request_kind::push;
    request.pushes[0].transaction_id = "id";
    auto receiver = std::make_shared<test_node::port>();
    node.send(request, receiver);
    return receiver;
  };
  node.disk_hangs = true;
  const auto first = send_push();
  for (int step = 0; step < 100; ++step) // well beyond the idle timeout
    node.advance(std::chrono::seconds{20});
  const auto second = send_push();
  node.run();
  node.disk_hangs = false;
  node.run();
  auto is_duplicate = [](const auto& receiver) {
    const auto& result = std::get<transaction_reply>(receiver->reply.value());
    return result.pushes.at(0).duplicate;
  };
  CHECK_FALSE(is_duplicate(first));
  CHECK(is_duplicate(second));
}

TEST_CASE("partitions that fall idle together leave in bounded steps") {
  constexpr size_t entities = 1000;
  entity_node node;
  node.push("q", partition_names(entities));
  const auto loaded = node.running_actors();
  for (int second = 0; second < 1000; ++second) {
    const auto before = node.running_actors();
    node.advance(std::chrono::seconds{1});
    REQUIRE(before <= node.running_actors() + 300);
  }
  CHECK(node.running_actors() <= loaded - entities);
}

TEST_CASE(
  "the work of a pop does not grow with the number of consumer groups") {
  auto activations_with = [](size_t groups) {
    entity_node node;
    node.push("q", {"p", "p"});
    for (size_t i = 0; i < groups; ++i)
      node.ack_all(node.pop("g" + std::to_string(i), 1));
    auto receiver = std::make_shared<test_node::port>();
    node.send(node.pop_command("g0", 1), receiver);
    const auto activations = node.run();
    REQUIRE(std::get<pop_reply>(receiver->reply.value()).partitions.size() ==
            1);
    return activations;
  };
  CHECK(activations_with(50) == activations_with(1));
}

TEST_CASE("a backlog that the block loaders read is delivered in order") {
  entity_node node{1};
  for (size_t i = 0; i < 10; ++i)
    node.push("q", std::vector<std::string>(1 + i % 4, "p"));
  offset_t next = 0;
  for (int pops = 0; pops < 8; ++pops) {
    auto popped = node.pop("g", 3);
    for (auto& message : popped.partitions.at(0).messages)
      CHECK(message.offset == next++);
    node.ack_all(popped);
  }
  CHECK(next == 23);
}

TEST_CASE("an evicted partition keeps its id before its queue is known to be "
          "stored") {
  entity_node node{1};
  const auto send = [&](const std::vector<std::string>& partitions) {
    auto receiver = std::make_shared<test_node::port>();
    auto request = node.pushes("q", partitions);
    request.kind = request_kind::push;
    request.pushes[0].transaction_id = "once";
    node.send(std::move(request), receiver);
    return receiver;
  };
  node.disk_hangs = true;
  send({"first"});
  node.run();
  // These reach the tenant group before the news that the queue is stored.
  send(partition_names(8));
  const auto again = send({"first"});
  node.disk_hangs = false;
  node.run(
    caf::actor_cast<caf::abstract_actor*>(node.node().tenant_group_of(0)));
  node.run();
  CHECK(
    std::get<transaction_reply>(again->reply.value()).pushes.at(0).duplicate);
}

} // namespace many_entities_test
