// How many disk syncs a request of steps takes. Syncs are counted in virtual
// time: a sync lasts far longer than everything else.

#include "actors/domain/operations.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/world.hpp"

#include <catch2/catch.hpp>

namespace steps_test {

using namespace queen;
using namespace queen::sim;

namespace {

constexpr int64_t sync_us = 20'000;

/// Two partitions of `backlog` messages, with the first two of each leased.
class slow_disks {
public:
  explicit slow_disks(uint32_t nodes, int backlog = 4)
    : world_(options_for(nodes)) {
    auto push = new_transaction();
    for (const auto* partition : {"a", "b"})
      for (int n = 0; n < backlog; ++n)
        push.pushes.push_back(new_message(partition, n));
    world_.insist(push);
    batch_ = std::get<domain::pop_reply>(world_.insist(new_pop()));
    for (raft::node_id node = 1; node <= nodes; ++node)
      world_.at_node(node).scheduler().sync_takes(sync_us, sync_us);
    world_.run_until(world_.now_us() + second);
  }

  domain::push_item new_message(const std::string& partition, int number) {
    domain::push_item item;
    item.queue = "q";
    item.partition = partition;
    item.transaction_id = partition + std::to_string(number);
    item.message_id = world_.fresh_uuid();
    item.payload = domain::slice::own("0");
    return item;
  }

  domain::pop new_pop() {
    domain::pop pop;
    pop.request_id = world_.fresh_uuid();
    pop.queue = "q";
    pop.partitions = 2;
    pop.per_partition = 2;
    return pop;
  }

  /// One step for each leased message.
  domain::commit_steps steps() {
    domain::commit_steps request;
    for (auto& popped : batch_.partitions)
      for (auto& message : popped.messages) {
        auto& body = request.steps.emplace_back().body;
        body = new_transaction();
        body.short_reply = true;
        auto& ack = body.acks.emplace_back();
        ack.transaction_id = message.transaction_id;
        ack.partition = popped.id;
        ack.lease_id = to_string(batch_.lease_id);
        auto& count = body.kv.emplace_back();
        count.kind = domain::kv_op_kind::incr;
        count.ns = count.key = "count";
        count.delta.integer = 1;
      }
    return request;
  }

  /// The number of consecutive syncs that the command waits for.
  int64_t syncs_of(const domain::command& command) {
    const auto start_us = world_.now_us();
    reply = world_.insist(command);
    REQUIRE(world_.complaints_so_far() == complaints{});
    return (world_.now_us() - start_us) / sync_us;
  }

  size_t committed() const {
    size_t count = 0;
    for (auto& result : std::get<domain::steps_reply>(reply).results)
      count += std::get<domain::transaction_reply>(result).counts ? 1 : 0;
    return count;
  }

  domain::reply reply;

private:
  static world::options options_for(uint32_t nodes) {
    world::options options;
    options.nodes = nodes;
    return options;
  }
  domain::transaction new_transaction() {
    domain::transaction command;
    command.request_id = world_.fresh_uuid();
    return command;
  }

  world world_;
  domain::pop_reply batch_;
};

} // namespace

TEST_CASE("steps and the next batch from their partitions share one sync") {
  slow_disks cluster{GENERATE(1U, 3U)};
  auto request = cluster.steps();
  const bool one_aborts = GENERATE(false, true);
  if (one_aborts) {
    auto aborted = cluster.steps().steps.at(0);
    aborted.body.acks[0].transaction_id = "unknown";
    request.steps.insert(request.steps.begin(), std::move(aborted));
  }
  request.next = cluster.new_pop();
  CHECK(cluster.syncs_of(request) == 1);
  CHECK(cluster.committed() == 4U);
  auto next = domain::pop_reply_of(cluster.reply);
  REQUIRE(next);
  REQUIRE(next->partitions.size() == 2);
  for (auto& popped : next->partitions)
    CHECK(popped.messages.at(0).offset == 2);
}

TEST_CASE("the next batch has what steps push to their own partitions") {
  slow_disks cluster{GENERATE(1U, 3U), 1};
  auto request = cluster.steps();
  auto& first = request.steps.at(0).body;
  auto& last = request.steps.at(1).body;
  for (auto* step : {&first, &last})
    step->pushes.push_back(
      cluster.new_message(step->acks[0].transaction_id.substr(0, 1), 1));
  size_t expected = 1;
  SECTION("in separate steps") {
    expected = 2;
  }
  SECTION("in one step") {
    first.acks.push_back(last.acks[0]);
    first.pushes.push_back(last.pushes[0]);
    request.steps.pop_back();
    expected = 2;
  }
  SECTION("except from a step that rolls back") {
    last.kv[0].min = domain::number{true, 100, 0};
    last.kv[0].required = true;
  }
  request.next = cluster.new_pop();
  CHECK(cluster.syncs_of(request) == 1);
  auto next = domain::pop_reply_of(cluster.reply);
  REQUIRE(next);
  REQUIRE(next->partitions.size() == expected);
  for (auto& popped : next->partitions) {
    REQUIRE(popped.messages.size() == 1);
    CHECK(popped.messages[0].offset == 1);
    CHECK(popped.messages[0].transaction_id == popped.partition + "1");
  }
}

TEST_CASE("steps and a separate pop take two syncs") {
  slow_disks node{1};
  CHECK(node.syncs_of(node.steps()) == 1);
  CHECK(node.syncs_of(node.new_pop()) == 1);
}

TEST_CASE("a step that waits for an earlier one to apply ends the sync hold") {
  slow_disks node{1};
  auto request = node.steps();
  for (const size_t position : {size_t{0}, size_t{2}}) {
    auto& timer = request.steps[position].body.timers.emplace_back();
    timer.queue = timer.timer_key = "shared";
    timer.delay_us = 100 * second;
    timer.payload = domain::slice::own("0");
  }
  CHECK(node.syncs_of(request) == 2);
  CHECK(node.committed() == 4);
}

TEST_CASE("a step that waits for its idempotency key ends the sync hold") {
  slow_disks node{1};
  auto request = node.steps();
  for (const size_t position : {size_t{0}, size_t{2}}) {
    request.steps[position].body.key_id = request.steps[0].body.request_id;
    request.steps[position].body.fingerprint = 1;
  }
  CHECK(node.syncs_of(request) == 2);
}

} // namespace steps_test
