// The network hops and serial disk syncs from a push to the confirmed commit of
// its step. Each is counted in virtual time, by making it far longer than
// everything else.

#include "actors/domain/operations.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/network.hpp"
#include "tests/sim/world.hpp"

#include <catch2/catch.hpp>

namespace hops_test {

using namespace queen;
using namespace queen::sim;

namespace {

constexpr int64_t unit_us = 20'000;
// The push, the pop's response, the steps and their response.
constexpr int64_t client_hops = 4;

/// A producer and a waiting worker at the leader of three nodes.
class payment_path {
public:
  explicit payment_path(bool jobs) {
    domain::configure_queue queue;
    queue.queue = "payments";
    if (jobs)
      queue.options.push_back({"unordered", false, 1, {}});
    REQUIRE(
      std::holds_alternative<domain::configure_reply>(cluster.insist(queue)));
    units_of_step("known");
  }

  int64_t units_of_step(const std::string& customer) {
    cluster.run_until(cluster.now_us() + second);
    committed_at_ = 0;
    work();
    cluster.run_until(cluster.now_us() + second);
    const auto pushed_at = cluster.now_us();
    produce(customer);
    cluster.run_until(pushed_at + second);
    REQUIRE(cluster.complaints_so_far() == complaints{});
    REQUIRE(committed_at_ != 0);
    return (committed_at_ - pushed_at) / unit_us;
  }

  world cluster{{.nodes = 3}};

private:
  raft::node_id leader() const { return cluster.leader_of(0)->node()->self(); }

  client produce(std::string customer) {
    domain::transaction push;
    push.request_id = cluster.fresh_uuid();
    auto& item = push.pushes.emplace_back();
    item.queue = "payments";
    item.partition = std::move(customer);
    item.message_id = cluster.fresh_uuid();
    item.payload = domain::slice::own(R"({"id":7})");
    co_await cluster.ask(std::move(push), leader());
  }

  client work() {
    domain::pop pop;
    pop.request_id = cluster.fresh_uuid();
    pop.name = cluster.fresh_uuid();
    pop.queue = "payments";
    pop.group = "billing";
    pop.wait = true;
    pop.state_namespace = "accounts";
    pop.once_field = "id";
    const auto popped = co_await cluster.ask(std::move(pop), leader());
    const auto* batch = popped.as<domain::pop_reply>();
    // The handler needs no read of its own.
    if (!batch || batch->state.size() != 1 || batch->markers.size() != 1)
      co_return;
    domain::commit_steps steps;
    auto& step = steps.steps.emplace_back().body;
    step.request_id = cluster.fresh_uuid();
    auto& ack = step.acks.emplace_back();
    ack.transaction_id = batch->partitions[0].messages[0].transaction_id;
    ack.partition = batch->partitions[0].id;
    ack.group = batch->group;
    ack.lease_id = to_string(batch->lease_id);
    const auto done = co_await cluster.ask(std::move(steps), leader());
    if (const auto* reply = done.as<domain::steps_reply>();
        reply &&
        heard{std::get<domain::transaction_reply>(reply->results[0]), {}}
            .end() == fate::done)
      committed_at_ = cluster.now_us();
  }

  int64_t committed_at_ = 0;
};

} // namespace

TEST_CASE("a step takes eight hops and two syncs from its push") {
  const bool jobs = GENERATE(false, true);
  const std::string customer = GENERATE("known", "new");
  CAPTURE(jobs, customer);
  payment_path path{jobs};
  SECTION("hops") {
    path.cluster.wires().set(
      {.delay_least_us = unit_us, .delay_most_us = unit_us});
    CHECK(path.units_of_step(customer) + client_hops == 8);
  }
  SECTION("syncs") {
    for (raft::node_id node = 1; node <= 3; ++node)
      path.cluster.at_node(node).scheduler().sync_takes(unit_us, unit_us);
    CHECK(path.units_of_step(customer) == 2);
  }
}

} // namespace hops_test
