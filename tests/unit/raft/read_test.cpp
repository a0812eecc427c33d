// Reads without a log write: thesis, chapters 6.4 and 6.4.1.

#include "cluster.hpp"

namespace read_test {

using namespace queen::raft;
using namespace queen::raft::testing;

TEST_CASE("under a lease a read is answered at once and costs no message") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.run(4);
  c.read(1);
  CHECK(c.net.empty());
  REQUIRE(c.at(1).reads.size() == 1);
  CHECK(c.at(1).reads[0].after == c.raft(1).log().commit_index());
}

TEST_CASE(
  "a lease ends before any follower would vote, clocks that differ by a "
  "tenth included") {
  for (uint32_t ticks = 1; ticks < 10; ++ticks) {
    cluster c(3);
    c.start_all();
    c.elect(1);
    c.run(2); // a heartbeat was sent, and answered, at the last tick
    c.cut(1);
    c.tick(1, ticks);
    c.read(1);
    INFO(ticks << " ticks after the heartbeat");
    // Its last tick may be nearly over, where a follower's first had just
    // begun when it heard: of ten, that leaves nine, and one is for the clocks.
    CHECK(c.at(1).reads.size() == (ticks < 8 ? 1 : 0));
  }
}

TEST_CASE(
  "a lease begins when its heartbeat was sent, not when the answer came") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.run(3);
  REQUIRE(c.raft(1).propose(bytes("a")));
  c.take(1);
  c.settle();
  c.tick(1);
  REQUIRE(c.net.size() == 2);
  while (c.net.size() != 2 || c.net[0].to != 1) { // until both answers wait
    c.deliver(0);
    for (node_id id : {2, 3})
      while (!c.at(id).writing.empty())
        c.sync(id);
  }
  c.tick(1, 8);
  while (!c.net.empty() && c.net[0].to == 1)
    c.deliver(0);
  c.read(1);
  CHECK(c.at(1).reads.empty());
}

TEST_CASE("a new leader has no lease before a quorum answered it, and reads at "
          "nothing before it has committed an entry") {
  cluster c(3);
  c.start_all();
  c.expire(1);
  auto& r = c.raft(1);
  r.step({2, 1, vote_response{1, true, true}});
  r.step({2, 1, vote_response{1, true, false}});
  REQUIRE(r.is_leader());
  REQUIRE(r.read(1));
  c.take(1);
  CHECK(c.at(1).reads.empty());
  c.settle();
  REQUIRE(c.at(1).reads.size() == 1);
  CHECK(c.at(1).reads[0].after == index_t{1});
}

TEST_CASE(
  "once a leader has asked another to take over it has no lease for the "
  "rest of its term, since the message may come late") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  REQUIRE(c.raft(1).transfer(3));
  c.take(1);
  while (!c.at(1).writing.empty())
    c.sync(1);
  REQUIRE(c.net.size() == 1);
  auto late = c.net[0];
  c.drop(0);
  c.cut(1, 3); // and all that are sent again
  c.run(9);
  c.heal();
  c.run(4);
  REQUIRE(c.leader() == 1);
  REQUIRE(c.raft(1).propose(bytes("a"))); // it was given up
  c.cut(1);
  c.raft(3).step(late);
  c.take(3);
  c.settle();
  REQUIRE(c.raft(3).is_leader());
  c.read(1);
  CHECK(c.at(1).reads.empty());
}

TEST_CASE("without a lease a read is answered after a quorum was heard, at the "
          "commit index of when it came") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.raft(1).tick(8);
  auto commit = c.raft(1).log().commit_index();
  REQUIRE(c.raft(1).read(5));
  c.take(1);
  CHECK(c.at(1).reads.empty());
  c.settle();
  REQUIRE(c.at(1).reads.size() == 1);
  CHECK(c.at(1).reads[0].after == commit);
  CHECK(c.at(1).disk.size() == commit); // and nothing was written
}

TEST_CASE("the last voter answers reads after a transfer has ended its lease") {
  cluster c(2);
  c.start_all();
  c.elect(1);
  REQUIRE(c.raft(1).transfer(2));
  for (int tick = 0; tick < 12; ++tick) {
    c.tick(1, 1);
    std::erase_if(c.net, [](const message& sent) {
      return std::holds_alternative<timeout_now>(sent.body);
    });
    c.settle();
  }
  c.crash(2);
  c.read(1);
  REQUIRE(c.at(1).reads.empty());

  auto remaining = c.raft(1).members();
  remaining.erase(2);
  REQUIRE(c.raft(1).propose_members(remaining));
  c.take(1);
  c.settle();
  c.read(1);

  REQUIRE(c.at(1).reads.size() == 2);
  CHECK(c.at(1).reads[1].after == c.raft(1).log().commit_index());
}

TEST_CASE("a leader that was replaced without knowing answers no read") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.cut(1);
  c.elect(2);
  REQUIRE(c.leader() == 2);
  c.raft(1).tick(9); // less than for the others
  REQUIRE(c.raft(1).is_leader());
  REQUIRE(c.raft(1).read(5));
  c.take(1);
  c.settle();
  CHECK(c.at(1).reads.empty());
  c.heal();
  c.run(5);
  REQUIRE(c.at(1).reads.size() == 1);
  CHECK_FALSE(c.at(1).reads[0].after);
}

TEST_CASE("a response under a shorter election timeout never starts a lease") {
  cluster c(3);
  c.start_all();
  for (const node_id id : {2, 3})
    c.raft(1).set_member_limits(id, {.honors_lease = false});
  c.elect(1);
  c.run(2);
  c.cut(1);
  c.raft(1).set_member_limits(2, {.honors_lease = true});
  c.read(1);
  CHECK(c.at(1).reads.empty());
}

} // namespace read_test
