#include "actors/replication/raft/leadership_balancer.hpp"

#include <catch2/catch.hpp>

namespace leadership_balancer_test {

using namespace queen;
using actors::fitness;
using actors::leadership_balancer;

namespace {

using transfers = std::vector<std::pair<int64_t, raft::node_id>>; // tick, to

/// Node 1, elected at tick 0, with the voters 3 and 4 and the learner 2. All
/// are fit and caught up, and no transfer succeeds unless the test says so.
struct leader {
  explicit leader(uint32_t group) : balancer(group, 1) {
    view.leader = 1;
    view.leads = true;
    view.members = {{1, {}}, {2, {false, "", ""}}, {3, {}}, {4, {}}};
    view.last_index = 1500;
    for (const raft::node_id node : {2, 3, 4})
      view.followers[node] = {1500, true, false, 0};
    for (const raft::node_id node : {1, 2, 3, 4})
      view.reports[node] = {fitness::fit, 100 + node};
    balancer.on_elected(0);
  }

  transfers run_until(int64_t end) {
    transfers started;
    while (now < end)
      if (const auto next = balancer.tick(++now, view))
        started.emplace_back(now, next->to);
    return started;
  }

  /// Node 3 leads for a tick, and then hands over to node 1.
  void take_over_from_3() {
    view.leader = 3;
    view.leads = false;
    run_until(now + 1);
    balancer.on_handed_over(now, 3, view);
    view.leader = 1;
    view.leads = true;
    balancer.on_elected(now);
  }

  leadership_balancer balancer;
  actors::leadership_view view;
  int64_t now = 0;
};

constexpr uint32_t prefers_1 = 0, prefers_3 = 1, prefers_4 = 2;

} // namespace

TEST_CASE("Raft groups prefer the voters in turn, and never a learner") {
  CHECK(leader{0}.run_until(50).empty());
  CHECK(leader{1}.run_until(50) == transfers{{50, 3}});
  CHECK(leader{2}.run_until(50) == transfers{{50, 4}});
  CHECK(leader{3}.run_until(50).empty());
  CHECK(leader{4}.run_until(50) == transfers{{50, 3}});
}

TEST_CASE("leadership does not move to a node that is silent, far behind or "
          "receiving a snapshot") {
  auto moves = [](const raft::follower_status& preferred) {
    leader node{prefers_3};
    node.view.followers[3] = preferred;
    return !node.run_until(200).empty();
  };
  CHECK(moves({500, true, false, 0}));
  CHECK_FALSE(moves({499, true, false, 0}));
  CHECK_FALSE(moves({1500, false, false, 0}));
  CHECK_FALSE(moves({1500, true, true, 0}));
}

TEST_CASE("a leader that skips ticks still considers the preferred node") {
  leader node{prefers_3};
  node.now = 72;
  CHECK(node.run_until(73) == transfers{{73, 3}});
}

TEST_CASE("the preferred node is not handed the leadership until it is fit") {
  leader node{prefers_3};
  node.view.reports[3].state =
    GENERATE(fitness::disk_full, fitness::disk_slow, static_cast<fitness>(9));
  CHECK(node.run_until(10000).empty());
  node.view.reports[3].state = fitness::fit;
  CHECK(node.run_until(10050) == transfers{{10050, 3}});
}

TEST_CASE("an unfit leader hands over to the fit voter with the longest log") {
  leader node{prefers_1};
  CHECK(node.run_until(100).empty());
  node.view.reports[1].state = GENERATE(fitness::disk_full, fitness::disk_slow);
  node.view.followers[3].match = 1499;
  CHECK(node.run_until(120) == transfers{{120, 4}});
  // That transfer has failed, so the other voter is next.
  CHECK(node.run_until(140) == transfers{{140, 3}});
}

TEST_CASE("an unfit leader chooses the preferred node if that is fit") {
  leader node{prefers_4};
  node.view.reports[1].state = fitness::disk_full;
  node.view.followers[4].match = 1499;
  CHECK(node.run_until(20) == transfers{{20, 4}});
}

TEST_CASE("leadership stays where it is when all voters are unfit") {
  leader node{GENERATE(prefers_1, prefers_3)};
  node.view.reports[1].state = fitness::disk_full;
  CHECK(node.run_until(15).empty()); // the others notice a little later
  node.view.reports[3].state = fitness::disk_full;
  node.view.reports[4].state = fitness::disk_slow;
  CHECK(node.run_until(20000).empty());
  node.view.reports[4].state = fitness::fit;
  CHECK(node.run_until(20015).empty()); // the leader recovers a little later
  node.view.reports[1].state = fitness::fit;
  CHECK(node.run_until(21000).empty());
}

TEST_CASE("a node that announces no fitness is balanced to, but does not "
          "relieve an unfit leader") {
  leader balancing{prefers_3}, full{prefers_1};
  for (auto* node : {&balancing, &full})
    for (const raft::node_id older : {3, 4})
      node->view.reports[older].state = fitness::unknown;
  full.view.reports[1].state = fitness::disk_full;
  CHECK(balancing.run_until(50) == transfers{{50, 3}});
  CHECK(full.run_until(1000).empty());
}

TEST_CASE("the delay after a failed transfer doubles up to its limit") {
  std::vector<int64_t> ticks;
  for (const auto& started : leader{prefers_3}.run_until(20000))
    ticks.push_back(started.first);
  CHECK(ticks == std::vector<int64_t>{50, 150, 350, 750, 1550, 3150, 6350,
                                      12350, 18350});
}

TEST_CASE("a transfer that succeeds leaves no backoff") {
  leader node{prefers_3};
  CHECK(node.run_until(750).size() == 4);
  node.view.leader = 3;
  node.view.leads = false;
  CHECK(node.run_until(760).empty());
  node.view.leader = 1;
  node.view.leads = true;
  node.balancer.on_elected(760);
  CHECK(node.run_until(810) == transfers{{810, 3}});
}

TEST_CASE("a manual transfer stands for a minute") {
  leader node{prefers_3};
  node.take_over_from_3();
  CHECK(node.run_until(601) == transfers{{601, 3}});
}

TEST_CASE("leadership returns soon to a node that handed over to restart") {
  leader node{prefers_3};
  node.take_over_from_3();
  CHECK(node.run_until(70).empty());
  ++node.view.reports[3].boot_id;
  CHECK(node.run_until(71) == transfers{{71, 3}});
}

TEST_CASE("a node that keeps becoming unfit waits longer each time") {
  leader node{prefers_3};
  for (const int64_t delay : {100, 200, 400, 800}) {
    node.view.reports[3].state = fitness::disk_slow;
    node.take_over_from_3();
    const auto due = node.now + delay;
    CHECK(node.run_until(node.now + 1).empty());
    node.view.reports[3].state = fitness::fit;
    CHECK(node.run_until(due) == transfers{{due, 3}});
  }
}

TEST_CASE("a manual transfer to an unfit node does not keep it leading") {
  leader node{prefers_3};
  node.view.reports[1].state = fitness::disk_full;
  node.take_over_from_3();
  CHECK(node.run_until(21) == transfers{{21, 3}});
}

TEST_CASE("a requested transfer goes to a fit voter unless it names one, and "
          "the balancer does not replace it") {
  leader node{prefers_4};
  CHECK(node.run_until(49).empty());
  CHECK(node.balancer.on_requested(49, 3, node.view) == 3);
  CHECK(node.run_until(70).empty());
  node.view.reports[4].state = fitness::disk_full;
  CHECK(node.balancer.on_requested(70, 0, node.view) == 3);
  node.view.reports[3].state = fitness::disk_full;
  CHECK(node.balancer.on_requested(70, 0, node.view) == 0);
}

} // namespace leadership_balancer_test
