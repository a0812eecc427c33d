// Nodes that cut the tail of their log, which they may already have
// acknowledged.

#include "cluster.hpp"

namespace lost_tail_test {

using namespace queen::raft;
using namespace queen::raft::testing;

namespace {

/// Leaves the node as a boot does that found its last records corrupt.
void lose_tail(cluster& c, node_id id, size_t entries) {
  c.crash(id);
  auto& node = c.at(id);
  node.disk.resize(node.disk.size() - entries);
  node.state.vote = forgotten_vote;
  std::erase_if(c.net, [id](auto& m) { return m.from == id || m.to == id; });
}

bool all_recovered(cluster& c) {
  for (node_id id = 1; id <= c.size(); ++id)
    if (c.raft(id).recovery().is_recovering())
      return false;
  return true;
}

} // namespace

TEST_CASE("a node that lost an acknowledged entry never elects a node that "
          "lacks it, even after a restart") {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    cluster c(3, seed);
    c.start_all();
    c.elect(1);
    c.write(1);
    c.crash(3);
    const auto acknowledged = c.write(1, "precious");
    c.crash(1);
    lose_tail(c, 2, 1);
    c.start(2);
    c.start(3);
    c.run(100);
    CHECK(c.leader() == 0);
    CHECK(c.raft(2).recovery().unheard() == std::set<node_id>{1});
    c.crash(2);
    c.start(2);
    c.run(100);
    CHECK(c.leader() == 0);
    c.start(1);
    c.run(100);
    REQUIRE(c.leader() == 1);
    CHECK(all_recovered(c));
    for (node_id id : {2, 3})
      CHECK(*c.at(id).applied.at(acknowledged - 1).payload == "precious");
  }
}

TEST_CASE("a node that lost its tail catches up under a leader without waiting "
          "for absent voters") {
  cluster c(5);
  c.start_all();
  c.elect(1);
  c.write(1);
  c.crash(5);
  lose_tail(c, 2, 1);
  c.start(2);
  c.run(40);
  CHECK(c.leader() == 1);
  CHECK_FALSE(c.raft(2).recovery().is_recovering());
  CHECK(c.raft(2).log().last_index() == c.raft(1).log().last_index());
}

TEST_CASE("a group in which any number of nodes cut a torn write starts with "
          "the newest log") {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    std::mt19937_64 random{seed};
    cluster c(2 + seed % 4, seed);
    const auto newest = 1 + random() % c.size();
    for (node_id id = 1; id <= c.size(); ++id) {
      const auto length = id == newest ? 4 : random() % 5;
      const bool torn = seed % 2 == 0 || random() % 2 == 0;
      c.remember(id, {2 + random() % 3, torn ? forgotten_vote : 0},
                 log_of(std::vector<term_t>(length, 1)));
    }
    c.start_all();
    c.run(150);
    INFO("seed " << seed);
    REQUIRE(c.leader() != 0);
    c.write(c.leader());
    c.run(30);
    CHECK(all_recovered(c));
    if (seed % 2 == 0)
      CHECK(c.committed().at(3).term == 1);
  }
}

TEST_CASE("a node that lost its vote does not vote again in that term") {
  // Node 2 voted for node 1 in term 5 and has lost that record.
  core voter({.self = 2},
             {{4, forgotten_vote}, 0, 0, full_group(3), log_of({1})});
  voter.tick(30);
  auto grants = [&](node_id candidate, vote_request request) {
    voter.step({candidate, 2, request});
    auto out = voter.take_output();
    if (out.state)
      voter.persisted_state();
    return std::any_of(out.messages.begin(), out.messages.end(), [](auto& m) {
      auto response = std::get_if<vote_response>(&m.body);
      return response && response->granted;
    });
  };
  CHECK_FALSE(grants(3, {5, 2, 1, false, false}));
  CHECK_FALSE(grants(1, {6, 1, 1, true, false}));
  CHECK_FALSE(grants(3, {5, 2, 1, false, false}));
  // Node 1 is in term 5, so it may have let node 2 campaign in term 6.
  CHECK_FALSE(grants(3, {6, 2, 1, false, false}));
  CHECK(grants(3, {7, 2, 1, false, false}));
}

TEST_CASE("a voter that does not know of its promotion still reports its log") {
  cluster c(group_of({1, 2}, {3}), 3);
  auto promoted = log_of({1});
  promoted.push_back({1, 2, entry_kind::members, bytes(encode(full_group(3)))});
  c.remember(1, {1, forgotten_vote}, promoted);
  c.remember(2, {1, forgotten_vote}, promoted);
  c.remember(3, {1, 0}, log_of({1}));
  c.start_all();
  c.run(100);
  CHECK(c.leader() != 0);
  CHECK(all_recovered(c));
}

TEST_CASE("a demoted leader with entries in flight hands over without an "
          "election timeout") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  REQUIRE(c.raft(1).propose_members(group_of({2, 3}, {1})));
  // More than the window holds, so the demotion commits before the rest.
  for (int n = 0; n < 40; ++n)
    REQUIRE(c.raft(1).propose(bytes("load")));
  const auto last = c.raft(1).log().last_index();
  c.take(1);
  c.settle(); // no tick passes
  REQUIRE(c.leader() > 1);
  CHECK(c.raft(c.leader()).log().commit_index() > last);
}

TEST_CASE("a recovering node still recovers after a restart with a snapshot of "
          "a later term") {
  options settings;
  settings.self = 2;
  restored disk;
  disk.state = {1, forgotten_vote};
  disk.snapshot_index = 10;
  disk.snapshot_term = 3;
  disk.members = group_of({1, 2, 3});
  const core node{settings, std::move(disk)};
  CHECK(node.term() == 3);
  CHECK(node.recovery().is_recovering());
}

} // namespace lost_tail_test
