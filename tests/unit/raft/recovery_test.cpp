// Nodes with empty disks: a new group, a group that grows from a single node,
// and members that lost their data.

#include "cluster.hpp"

namespace recovery_test {

using namespace queen::raft;
using namespace queen::raft::testing;

namespace {

/// Nodes that were never started.
cluster new_group(size_t size, uint64_t seed = 1) {
  cluster c(size, seed);
  for (node_id id = 1; id <= size; ++id)
    c.wipe(id);
  return c;
}

} // namespace

TEST_CASE("a new group starts once all of its nodes have reported") {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    auto c = new_group(3 + seed % 2 * 2, seed);
    for (node_id id = 2; id <= c.size(); ++id)
      c.start(id);
    c.run(200);
    CHECK(c.leader() == 0);
    CHECK(c.raft(2).recovery().unheard() == std::set<node_id>{1});
    c.start(1);
    size_t ticks = 0;
    for (; c.leader() == 0 && ticks < 100; ++ticks)
      c.run(1);
    CHECK(ticks <= 30);
    c.write(c.leader());
    c.run(30);
    for (node_id id = 1; id <= c.size(); ++id)
      CHECK_FALSE(c.raft(id).recovery().is_recovering());
  }
}

TEST_CASE(
  "a founder that stops before the first entry is not treated as wiped") {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    auto c = new_group(4, seed);
    c.start_all();
    for (int ticks = 0; c.raft(3).recovery().is_recovering() && ticks < 100;
         ++ticks)
      c.run(1);
    REQUIRE_FALSE(c.raft(3).recovery().is_recovering());
    c.crash(3);
    c.run(100);
    REQUIRE(c.leader() != 0);
    c.write(c.leader());
    c.run(10);
    c.wipe(4);
    c.start(4);
    c.start(3);
    c.run(100);
    CHECK(c.leader() != 0);
    CHECK_FALSE(c.raft(4).recovery().is_recovering());
  }
}

TEST_CASE(
  "a formerly standalone node supplies the data, whichever node starts first") {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    auto c = new_group(3, seed);
    auto old = log_of({1, 1, 2, 3});
    c.remember(1, {3, 1}, old);
    for (node_id id : {2, 3})
      c.start(id);
    c.run(100);
    REQUIRE(c.leader() == 0);
    c.start(1);
    c.run(60);
    REQUIRE(c.leader() == 1);
    auto last = c.write(1);
    for (node_id id : {1, 2, 3}) {
      REQUIRE(c.at(id).applied.size() == last);
      CHECK(c.at(id).applied[3].payload == old[3].payload);
    }
  }
}

TEST_CASE(
  "a wiped member does not help to overwrite the entries that it lost") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.cut(2);
  c.write(1, "only 1 and 3 have this");
  c.heal();
  c.crash(1);
  c.wipe(3);
  c.start(3);
  c.run(300);
  CHECK(c.leader() == 0);
  c.start(1);
  c.run(60);
  CHECK(c.leader() == 1);
  CHECK_FALSE(c.raft(3).recovery().is_recovering());
  CHECK(c.at(3).applied.size() == c.at(1).applied.size());
}

TEST_CASE("a wiped member catches up under the same leader and then votes") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  for (int i = 0; i < 20; ++i)
    c.write(1);
  auto term = c.raft(1).term();
  c.wipe(3);
  c.start(3);
  c.run(10);
  CHECK(c.raft(3).recovery().is_recovering());
  CHECK(c.raft(3).log().last_index() == 0);
  c.run(20);
  CHECK_FALSE(c.raft(3).recovery().is_recovering());
  CHECK(c.raft(1).term() == term);
  CHECK(c.at(3).applied.size() == 21);
  c.crash(1);
  c.run(60);
  CHECK(c.leader() != 0);
}

TEST_CASE(
  "a wiped member that restarts while catching up still does not vote") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  for (int i = 0; i < 20; ++i)
    c.write(1);
  c.wipe(3);
  c.start(3);
  for (int i = 0; i < 40 && c.at(3).disk.empty(); ++i) {
    for (node_id id : {1, 2, 3})
      c.tick(id);
    while (!c.net.empty() && c.at(3).disk.empty()) {
      c.deliver(0);
      for (node_id id : {1, 2, 3})
        while (!c.at(id).writing.empty())
          c.sync(id);
    }
  }
  REQUIRE_FALSE(c.at(3).disk.empty());
  REQUIRE(c.at(3).disk.size() < 20);
  CHECK(c.at(3).state.vote == forgotten_vote);
  c.crash(3);
  c.crash(1);
  c.start(3);
  CHECK(c.raft(3).recovery().is_recovering());
  c.run(200);
  CHECK(c.leader() == 0);
  c.start(1);
  c.run(100);
  CHECK(c.leader() != 0);
  CHECK_FALSE(c.raft(3).recovery().is_recovering());
}

TEST_CASE("a wiped member counts for no majority until it has caught up") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.crash(2);
  c.write(1);
  c.wipe(3);
  c.start(3);
  auto commit = c.raft(1).log().commit_index();
  (void)c.raft(1).propose(bytes("for too few"));
  c.run(200);
  CHECK(c.raft(1).log().commit_index() == commit);
  CHECK_FALSE(c.raft(1).is_leader());
}

TEST_CASE("a wiped member gets a snapshot if the log was compacted") {
  cluster c(3);
  c.given.retain_bytes_max = 0;
  c.given.retain_ticks = 0;
  c.start_all();
  c.elect(1);
  for (int i = 0; i < 10; ++i)
    c.write(1);
  c.raft(1).compact(11);
  REQUIRE(c.raft(1).log().first_index() == 12);
  c.wipe(3);
  c.start(3);
  c.run(40);
  c.write(1);
  CHECK(c.at(3).base.index == 11);
  CHECK_FALSE(c.raft(3).recovery().is_recovering());
  CHECK(c.at(3).applied.size() == 12);
}

TEST_CASE("two of four nodes with data suffice when all four are up") {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    auto c = new_group(4, seed);
    auto newest = seed % 2 + 1, other = 3 - newest;
    c.remember(newest, {3, 0}, log_of({1, 1, 2, 3}));
    c.remember(other, {2, 0}, log_of({1, 1, 2}));
    for (node_id id = 1; id <= 4; ++id)
      if (id != newest)
        c.start(id);
    c.run(100);
    REQUIRE(c.leader() == 0);
    c.start(newest);
    c.run(100);
    REQUIRE(c.leader() == newest);
    auto last = c.write(newest);
    c.run(30);
    for (node_id id = 1; id <= 4; ++id) {
      CHECK(c.at(id).applied.size() == last);
      CHECK_FALSE(c.raft(id).recovery().is_recovering());
    }
  }
}

} // namespace recovery_test
