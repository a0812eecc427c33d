// Orders of events that seeds seldom draw, brought about on purpose: one actor
// is held back while the others go on. Seeds choose all the rest.

#include "tests/sim/machine.hpp"
#include "tests/sim/network.hpp"
#include "tests/sim/world.hpp"

#include <catch2/catch.hpp>

using namespace queen;
using namespace queen::sim;

namespace {

// A call takes less than the first, and an actor is held back for the second.
constexpr int64_t moment_us = second / 50, held_us = second / 2;

/// A world without faults. A test that has one runs once for each of its seeds.
class race {
public:
  explicit race(uint32_t nodes = 1) : in(options_of(nodes)) {
    in.insist(push("other"));
  }
  ~race() {
    CHECK(in.complaints_so_far() == complaints{});
    in.end_clients();
  }

  machine& node() { return in.at_node(1); }
  void pass(int64_t us) { in.run_until(in.now_us() + us); }

  struct call {
    std::shared_ptr<const domain::command> what;
    uint64_t request;
  };
  /// It is under way afterwards; its answer is not looked at.
  call send(const domain::command& what) {
    call out{std::make_shared<const domain::command>(what), --request_};
    node().clients()->ask(0, out.what, out.request);
    pass(moment_us);
    return out;
  }
  void hang_up(const call& of) {
    node().clients()->gone(0, of.what, of.request);
  }

  domain::transaction push(std::string queue, std::string partition = "p") {
    domain::transaction out;
    out.request_id = in.fresh_uuid();
    out.kind = domain::call_kind::transaction;
    auto& one = out.pushes.emplace_back();
    one.queue = std::move(queue);
    one.partition = std::move(partition);
    one.message_id = in.fresh_uuid();
    one.transaction_id = to_string(one.message_id);
    one.payload = domain::slice::own("0");
    return out;
  }
  domain::transaction put(std::string key) {
    domain::transaction out;
    out.request_id = in.fresh_uuid();
    out.kind = domain::call_kind::transaction;
    auto& one = out.kv.emplace_back();
    one.kind = domain::kv_op_kind::put;
    one.ns = "space";
    one.key = std::move(key);
    one.value = domain::slice::own("0");
    return out;
  }
  domain::pop pop(std::string_view group = domain::queue_mode_group) {
    domain::pop out;
    out.request_id = in.fresh_uuid();
    out.queue = "q";
    out.group = group;
    out.lease_seconds = 600;
    return out;
  }
  bool delivers(const domain::pop& what) {
    return !std::get<domain::pop_reply>(in.insist(what)).partitions.empty();
  }

  world in;

private:
  static world::options options_of(uint32_t nodes) {
    world::options out;
    out.seed = GENERATE(range<uint64_t>(1, 21));
    UNSCOPED_INFO("seed " << out.seed);
    out.nodes = nodes;
    return out;
  }

  uint64_t request_ = UINT64_MAX; // the world counts its own from the other end
};

} // namespace

TEST_CASE("a claim of an ended leadership takes nothing in the next") {
  race run;
  run.in.insist(run.push("q"));
  run.node().hold_back(actor_kind::consumer_group, held_us);
  auto pop = run.pop();
  pop.partition = "p";
  run.send(pop);
  run.node().fail_actor(0);
  run.send(run.push("other"));
  run.pass(2 * held_us);
  run.node().heal();
  CHECK(run.delivers(run.pop()));
}

TEST_CASE("a lease goes back that commits long after its client has gone") {
  race run;
  run.in.insist(run.push("q"));
  auto first = run.pop();
  first.auto_ack = true;
  REQUIRE(run.delivers(first));
  // Its deadline wakes the group, later than an idle actor stays loaded.
  auto pop = run.pop();
  pop.wait = true;
  pop.timeout_ms = 5000;
  auto waits = run.send(pop);
  run.pass(4 * second);
  run.node().hold_back(actor_kind::log_writer, 8 * second);
  run.send(run.push("q"));
  run.hang_up(waits);
  run.pass(8 * second + moment_us);
  CHECK(run.delivers(run.pop()));
}

TEST_CASE("a watch misses no version that commits after a later one") {
  race run;
  domain::watch_keys watch;
  watch.ns = "space";
  watch.timeout_ms = 10;
  std::set<std::string> told;
  auto follow = [&] {
    auto got = std::get<domain::watch_reply>(run.in.insist(watch));
    for (auto& row : got.rows)
      told.insert(row.key);
    watch.after = got.next;
  };
  run.in.insist(run.put("first"));
  follow();
  auto slow = run.put("slow");
  slow.pushes = run.push("q").pushes;
  run.node().hold_back(actor_kind::partition, held_us);
  run.send(slow);
  run.in.insist(run.put("quick"));
  follow();
  run.pass(held_us);
  follow();
  CHECK(told == std::set<std::string>{"first", "slow", "quick"});
}

TEST_CASE("a group that waits while its queue is deleted gets all of the next "
          "one") {
  race run;
  run.in.insist(run.push("q"));
  auto waits = run.pop("g");
  waits.mode = domain::subscription_mode::from_new;
  waits.wait = true;
  waits.timeout_ms = 30'000;
  run.send(waits);
  domain::delete_queue deletion;
  deletion.queue = "q";
  run.in.insist(deletion);
  for (auto partition : {"a", "b"})
    run.in.insist(run.push("q", partition));
  run.pass(moment_us);
  auto later = run.pop("g");
  later.mode = waits.mode;
  CHECK(run.delivers(later));
}

TEST_CASE("a node is healthy when it has applied what it missed") {
  race run{3};
  run.in.run_until_whole(30 * second);
  run.pass(10 * second); // whoever is to lead does
  auto& late = run.in.at_node(run.in.leader_of(0)->id() % 3 + 1);
  run.in.crash(late.id(), 3 * second);
  run.in.insist(run.push("q"));
  auto missed = run.in.leader_of(0)->node()->status(0).commit.load();
  REQUIRE(!late.up());
  late.hold_back(actor_kind::log_writer, 3 * second);
  for (int n = 0; n < 1000 && !late.healthy(); ++n)
    run.pass(moment_us);
  REQUIRE(late.healthy());
  CHECK(late.node()->status(0).applied >= missed);
}

TEST_CASE("a commit waits for one round trip and for two syncs that overlap") {
  constexpr int64_t sync_us = 20'000, hop_us = 5000;
  race run{3};
  run.in.run_until_whole(30 * second);
  run.pass(10 * second); // whoever is to lead does
  run.in.wires().set({.delay_least_us = hop_us, .delay_most_us = hop_us});
  for (raft::node_id id = 1; id <= 3; ++id)
    run.in.at_node(id).sync_takes(sync_us, sync_us);
  run.pass(second);
  auto& leader = *run.in.leader_of(0);
  auto& commit = leader.node()->status(0).commit;
  const auto before = commit.load();
  leader.clients()->ask(
    0, std::make_shared<const domain::command>(run.push("other")), UINT64_MAX);
  run.pass(sync_us + 2 * hop_us - 1);
  CHECK(commit == before);
  run.pass(hop_us / 2);
  CHECK(commit > before);
}
