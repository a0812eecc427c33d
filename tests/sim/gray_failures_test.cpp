// Failures that stop no node: slow and one-way links, small disks, and nodes
// with different settings.

#include "actors/domain/operations.hpp"
#include "actors/protocol/tenant_guard.hpp"
#include "tests/sim/gray_incidents.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/network.hpp"
#include "tests/sim/scripted_cluster.hpp"

#include <catch2/catch.hpp>

namespace gray_failures_test {

using namespace queen;
using namespace queen::sim;

namespace {

/// Three nodes, of which node 1 leads Raft group 0.
class scenario : public scripted_cluster {
public:
  explicit scenario(uint32_t groups = 1, bool keeps_log = false)
    : scripted_cluster{{.nodes = 3, .groups = groups, .keeps_log = keeps_log}} {
  }
  ~scenario() { CHECK(cluster.complaints_so_far() == complaints{}); }

  uint64_t term() { return node(2).node()->status(0).term; }
};

actors::shared_settings pinned_to(uint32_t group) {
  return {{2, {{domain::transaction{}.tenant, group}}}};
}

} // namespace

using Catch::Contains;

TEST_CASE("random gray failures change no result") {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    INFO("queen_sim --gray --seed " << seed);
    CHECK(run_gray_incidents(seed).wrong == complaints{});
  }
}

TEST_CASE("a request that occupies the links for seconds causes no election") {
  const raft::node_id entry = GENERATE(1, 2);
  const bool is_degraded = GENERATE(false, true);
  CAPTURE(entry, is_degraded);
  scenario test;
  if (is_degraded)
    test.cluster.switch_off(3);
  test.limit_bandwidth(10'000);
  const auto term = test.term();
  const auto started = test.cluster.now_us();
  CHECK(test.push(entry, 60'000) == "ok");
  CHECK(test.cluster.now_us() - started >= 6 * second);
  CHECK(test.push(2) == "ok");
  CHECK(test.term() == term);
}

TEST_CASE("a new leader keeps its term while it sends a large entry") {
  scenario test{1, true};
  test.cluster.switch_off(3);
  REQUIRE(test.push(1, 80'000) == "ok");
  test.cluster.switch_off(1);
  test.limit_bandwidth(10'000);
  test.cluster.switch_on(3);
  REQUIRE(test.eventually([&] { return test.node(2).node()->leads_others(); }));
  const auto term = test.term();
  CHECK(test.eventually([&] { return test.node(2).healthy(); }));
  CHECK(test.term() == term);
}

TEST_CASE("a follower that cannot dial its leader is not ready") {
  scenario test;
  const auto term = test.term();
  test.cluster.wires().block_dialing(3, 1, true);
  test.wait(2 * second);
  CHECK_FALSE(test.node(3).healthy());
  const auto started = test.cluster.now_us();
  CHECK_THAT(test.push(3), Contains("no_leader"));
  CHECK(test.cluster.now_us() - started < 3 * second);
  test.cluster.wires().block_dialing(3, 1, false);
  test.settle();
  CHECK(test.push(3) == "ok");
  CHECK(test.term() == term);
}

TEST_CASE("a snapshot that failed in a short fault is sent again soon") {
  scenario test;
  test.cluster.switch_off(3);
  for (int n = 0; n < 40; ++n)
    REQUIRE(test.push(1, 10'000) == "ok");
  test.wait(5 * second);
  test.node(1).view_of_disk().refuse_files(true);
  test.cluster.switch_on(3);
  test.wait(second);
  REQUIRE_FALSE(test.cluster.lagging().empty());
  test.node(1).view_of_disk().refuse_files(false);
  CHECK(test.eventually([&] { return test.cluster.lagging().empty(); },
                        2 * second));
}

TEST_CASE("a member with a small disk recovers when an import is deleted") {
  constexpr uint64_t disk_bytes = 3 << 20;
  const bool keeps_log = GENERATE(false, true);
  CAPTURE(keeps_log);
  scenario test{1, keeps_log};
  auto& member = test.node(3);
  member.set_disk_size(disk_bytes);
  test.wait(second);
  for (int n = 0; n < 40; ++n)
    REQUIRE(test.push(1, 100'000, "import") == "ok");
  REQUIRE(test.eventually([&] { return !member.healthy(); }));
  test.wait(10 * second);
  CHECK(member.stored_bytes() < disk_bytes);
  domain::delete_queue deletion;
  deletion.queue = "import";
  test.cluster.insist(deletion);
  CHECK(test.eventually(
    [&] { return member.healthy() && test.cluster.lagging().empty(); }));
}

TEST_CASE("a write that a needed member cannot store is rejected") {
  constexpr uint64_t disk_bytes = 3 << 20;
  scenario test;
  auto& member = test.node(3);
  member.set_disk_size(disk_bytes);
  test.cluster.switch_off(2);
  test.wait(2 * second);
  REQUIRE_THAT(test.push(1, disk_bytes, "import"), Contains("storage_full"));
  REQUIRE(test.push(1) == "ok");
  const int64_t pause_us = GENERATE(0, 1) * second;
  std::string outcome;
  for (int n = 0; n < 40; ++n) {
    outcome = test.push(1, 100'000, "import");
    test.wait(pause_us);
  }
  CHECK_THAT(outcome, Contains("storage_full"));
  REQUIRE(member.up());
  CHECK(member.stored_bytes() < disk_bytes);
  domain::delete_queue deletion;
  deletion.queue = "import";
  test.cluster.insist(deletion);
  test.cluster.switch_on(2);
  CHECK(test.eventually([&] { return test.push(1, 100'000) == "ok"; }));
}

TEST_CASE("a voter is not removed right after another has stopped") {
  scenario test;
  test.cluster.switch_off(3);
  test.wait(second / 20); // its last responses arrive
  domain::change_members removal;
  removal.kind = domain::members_change::remove;
  removal.ids = {2};
  CHECK_THAT(test.outcome(1, [&] { return removal; }), Contains("no_quorum"));
  CHECK(test.push(2) == "ok");
  removal.ids = {3};
  CHECK(test.outcome(1, [&] { return removal; }) == "ok");
}

TEST_CASE("a full leader holds writes for its successor if most have space") {
  const raft::node_id full_nodes = GENERATE(1, 2, 3);
  scenario test;
  for (raft::node_id id = 1; id <= full_nodes; ++id)
    test.node(id).set_disk_high(true);
  test.wait(second / 5);
  CHECK_THAT(test.push(3), Contains(full_nodes == 1 ? "ok" : "storage_full"));
}

TEST_CASE("a node with another pin starts no second copy of a tenant") {
  const raft::node_id wrong =
    GENERATE(1, 2, 3); // each group's leader, and none
  const bool has_data = GENERATE(true, false);
  CAPTURE(wrong, has_data);
  scenario test{2};
  test.configure({1, 2, 3}, pinned_to(1));
  if (has_data)
    REQUIRE(test.push(wrong) == "ok");
  test.configure({wrong}, pinned_to(0));
  CHECK_THAT(test.push(wrong), Contains("QUEEN_TENANT_GROUPS"));
  CHECK(test.push(wrong % 3 + 1) == "ok");
}

TEST_CASE("a majority's pin does not take a tenant away from its data") {
  scenario test{2};
  test.configure({1, 2, 3}, pinned_to(1));
  REQUIRE(test.push(1) == "ok");
  test.configure({1, 2}, pinned_to(0));
  CHECK_THAT(test.push(1), Contains("has data in Raft group 1"));
  CHECK(test.push(3) == "ok");
}

TEST_CASE("a node serves no tenant once most nodes tell tenants apart") {
  const std::string name = GENERATE("QUEEN_TENANCY_HEADER", "JWT_TENANT_CLAIM");
  actors::shared_settings settings;
  scenario test;
  test.configure({1, 2, 3}, settings);
  if (name == "JWT_TENANT_CLAIM")
    settings.tenant_claim = "tenant";
  else
    settings.tenancy_header = true;
  test.configure({1}, settings);
  CHECK(test.push(1) == "ok");
  CHECK(test.push(3) == "ok");
  test.configure({2}, settings);
  CHECK(test.push(2) == "ok");
  CHECK_THAT(test.push(3), Contains(name));
  CHECK_FALSE(test.node(3).node()->tenants()->check_health());
}

TEST_CASE("a leader with a longer election timeout serves no stale read") {
  scenario test;
  test.node(1).set_election_timeout(4 * second);
  test.restart(1);
  REQUIRE(test.push(1) == "ok");
  REQUIRE(test.read(1) == "ok");
  for (const raft::node_id other : {2, 3}) {
    test.cluster.wires().cut(1, other);
    test.cluster.wires().cut(other, 1);
  }
  REQUIRE(test.eventually(
    [&] { return test.cluster.leader_of(0) != &test.node(1); }));
  CHECK(test.read(1) != "ok");
}

} // namespace gray_failures_test
