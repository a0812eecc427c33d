// Changes of a group: thesis, chapter 4.

#include "cluster.hpp"

namespace change_test {

using namespace queen;
using namespace queen::raft;
using namespace queen::raft::testing;

namespace {

/// The leader's group becomes this one, and all know.
void change(cluster& c, members next) {
  REQUIRE(c.raft(c.leader()).propose_members(next));
  c.take(c.leader());
  c.run(5);
  REQUIRE(c.raft(c.leader()).members() == next);
}

errc refused(cluster& c, members next) {
  auto done = c.raft(c.leader()).propose_members(std::move(next));
  REQUIRE_FALSE(done);
  return done.reason().code;
}

} // namespace

TEST_CASE("a group of one grows to three and goes on without its first node") {
  cluster c(full_group(1), 3);
  c.start_all();
  c.settle();
  auto first = c.write(1, "before");
  change(c, group_of({1}, {2}));
  CHECK(c.at(2).applied.size() > first);
  change(c, group_of({1, 2}));
  change(c, group_of({1, 2}, {3}));
  change(c, group_of({1, 2, 3}));
  c.crash(1);
  c.run(25);
  REQUIRE(c.leader() != 0);
  auto last = c.write(c.leader());
  CHECK(c.at(2).applied.size() == last);
  CHECK(c.at(3).applied.size() == last);
}

TEST_CASE("a learner gets the log, does not count, and never asks for votes") {
  cluster c(group_of({1, 2}, {3}), 3);
  c.start_all();
  c.elect(1);
  auto index = c.write(1);
  CHECK(c.at(3).applied.size() == index);
  c.crash(2);
  REQUIRE(c.raft(1).propose(bytes("a")));
  c.take(1);
  c.run(3);
  CHECK(c.raft(1).log().commit_index() == index);
  c.run(40);
  CHECK(c.leader() == 0);
  CHECK(c.raft(3).role() == role::follower);
}

TEST_CASE("a leader of one voter tells learners nothing of a term that is not "
          "durable, since the next start would use it again") {
  cluster c(group_of({1}, {2}), 2);
  c.start(1);
  c.start(2);
  REQUIRE(c.raft(1).is_leader());
  CHECK(c.net.empty());
  c.sync(1);
  CHECK_FALSE(c.net.empty());
}

TEST_CASE("a change waits for the one before") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.cut(1);
  REQUIRE(c.raft(1).propose_members(group_of({1, 2})));
  c.take(1);
  CHECK(refused(c, group_of({1})) == errc::change_in_progress);
  c.heal();
  c.run(5);
  change(c, group_of({1}));
}

TEST_CASE("a change adds or removes one voter, and leaves one") {
  cluster c(group_of({1, 2, 3}, {4}), 6);
  c.start_all();
  c.elect(1);
  CHECK(refused(c, group_of({1})) == errc::bad_request);
  CHECK(refused(c, group_of({1, 2, 3, 4, 5})) == errc::bad_request);
  CHECK(refused(c, group_of({1, 2, 4})) == errc::bad_request);
  CHECK(refused(c, {}) == errc::bad_request);
  CHECK(refused(c, group_of({0, 1, 2, 3})) == errc::bad_request);
  CHECK_FALSE(c.raft(2).propose_members(group_of({1, 2})));
  change(c, group_of({1, 2, 3, 4}, {5, 6}));
}

// The flaw that the first description of single-server changes had: leaders 1
// and 2, of terms 1 and 2, each change the same group, and their majorities do
// not overlap.
TEST_CASE(
  "a leader changes nothing before it has committed an entry of its own "
  "term") {
  cluster c(full_group(4), 5);
  c.start_all();
  c.elect(1);
  // Only node 5, which it adds, hears of it.
  for (node_id id : {2, 3, 4})
    c.cut(1, id);
  REQUIRE(c.raft(1).propose_members(full_group(5)));
  c.take(1);
  c.settle();
  c.cut(1);
  c.cut(5);
  for (node_id id : {2, 3, 4})
    c.raft(id).tick(10);
  c.expire(2);
  auto& second = c.raft(2);
  for (bool pre_vote : {true, false})
    for (node_id id : {3, 4})
      second.step({id, 2, vote_response{2, true, pre_vote}});
  REQUIRE(second.is_leader());
  CHECK(second.propose_members(group_of({2, 3, 4})).reason().code ==
        errc::no_leader);
  // Now it commits one, and nobody without that entry wins any more.
  c.take(2);
  c.settle();
  REQUIRE(second.leads());
  REQUIRE(second.propose_members(group_of({2, 3, 4})));
  c.take(2);
  c.settle();
  c.crash(2);
  c.heal();
  for (node_id id : {1, 3, 4, 5})
    c.raft(id).tick(10);
  c.expire(1);
  c.settle();
  CHECK_FALSE(c.raft(1).is_leader());
  c.run(50);
  CHECK(c.raft(c.leader()).members() == group_of({2, 3, 4}));
}

TEST_CASE(
  "a leader that removes itself leads until that is committed, does not "
  "count itself, and another takes over at once") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.cut(1, 3);
  c.crash(3);
  auto index = c.raft(1).propose_members(group_of({2, 3}));
  REQUIRE(index);
  c.take(1);
  c.settle();
  CHECK(c.raft(1).is_leader());
  CHECK(c.raft(1).log().commit_index() < *index); // 1 and 2 have it
  c.heal();
  c.start(3);
  c.run(4); // less than an election timeout
  CHECK(c.raft(1).role() == role::follower);
  REQUIRE(c.leader() != 0);
  CHECK(c.leader() != 1);
  CHECK(c.raft(c.leader()).log().commit_index() > *index);
  c.run(100);
  CHECK(c.raft(1).role() == role::follower); // it stays out
}

TEST_CASE(
  "a leader that removed itself takes no proposal once that is committed, and "
  "steps down even if nobody can take over") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  auto change = c.raft(1).propose_members(group_of({2, 3}));
  REQUIRE(change);
  REQUIRE(c.raft(1).propose(bytes("later")));
  for (node_id id : {2, 3})
    c.raft(1).step({id, 1, append_response{1, true, *change, 0, 0, 0}});
  CHECK(c.raft(1).log().commit_index() == *change);
  CHECK_FALSE(c.raft(1).propose(bytes("too late")));
  c.raft(1).tick(c.given.election_ticks);
  CHECK(c.raft(1).role() == role::follower);
}

// Section 4.2.2: node 2 does not have the entry, so it would need a vote that
// node 1, whose log is longer, cannot give.
TEST_CASE(
  "a leader that removed itself and lost its leadership can lead again to "
  "finish that") {
  cluster c(2);
  c.start_all();
  c.elect(1);
  c.cut(1);
  REQUIRE(c.raft(1).propose_members(group_of({2})));
  c.take(1);
  c.run(20);
  REQUIRE(c.leader() == 0);
  c.heal();
  c.run(50);
  CHECK(c.leader() == 2);
  CHECK(c.raft(2).members() == group_of({2}));
  CHECK(c.raft(1).role() == role::follower);
}

// Its predecessor, which the change removes, may lead still and have a lease.
TEST_CASE(
  "the only voter of a group that was larger does not lead at once when "
  "it starts") {
  auto change = command(1, 2, encode(group_of({2})));
  change.kind = entry_kind::members;
  options given;
  given.self = 2;
  core r(given, {{1, 1}, 0, 0, full_group(2), {command(1, 1), change}, 0});
  CHECK(r.members() == group_of({2}));
  CHECK_FALSE(r.is_leader());
  r.tick(20);
  CHECK(r.is_leader());
}

TEST_CASE("a change that is not committed goes with its entry") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.cut(1);
  REQUIRE(c.raft(1).propose_members(group_of({1, 2, 3}, {4})));
  c.take(1);
  CHECK(c.raft(1).members() == group_of({1, 2, 3}, {4}));
  c.elect(2);
  c.heal();
  c.run(5);
  CHECK(c.raft(1).members() == full_group(3));
}

TEST_CASE("a node finds the members in its log again") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  change(c, group_of({1, 2, 3}, {4}));
  c.crash(2);
  c.start(2);
  CHECK(c.raft(2).members() == group_of({1, 2, 3}, {4}));
}

TEST_CASE("an output names the members first, and then when they change") {
  cluster c(1);
  options given;
  core r(given, {{}, 0, 0, full_group(1), {}, 0});
  CHECK(r.take_output().members == full_group(1));
  r.persisted(1, 1);
  CHECK_FALSE(r.take_output().members);
  REQUIRE(r.propose_members(group_of({1}, {2})));
  CHECK(r.take_output().members == group_of({1}, {2}));
}

TEST_CASE("a removed node that never heard of it disturbs nobody") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.cut(3);
  change(c, group_of({1, 2}));
  c.heal();
  auto term = c.raft(1).term();
  c.run(200);
  CHECK(c.raft(3).members() == full_group(3));
  CHECK(c.leader() == 1);
  CHECK(c.raft(1).term() == term);
}

// Section 4.1: else a group could be left without a majority that knows.
TEST_CASE("a node that does not know yet that it is a voter votes") {
  cluster c(group_of({1, 2}, {3}), 3);
  c.start_all();
  c.elect(1);
  c.cut(3);
  change(c, group_of({1, 2, 3}));
  c.crash(1);
  c.heal();
  c.run(25);
  CHECK(c.leader() == 2);
}

TEST_CASE("a member that has never answered this leader is not heard") {
  cluster c(3);
  c.start(1);
  c.start(2);
  c.elect(1);
  REQUIRE(c.leader() == 1);
  CHECK(c.raft(1).followers().at(2).heard);
  CHECK_FALSE(c.raft(1).followers().at(3).heard);
}

} // namespace change_test
