#include "actors/replication/raft/members_plan.hpp"

#include <catch2/catch.hpp>

namespace members_plan_test {

using namespace queen;
using namespace queen::actors;
using domain::members_change;

namespace {

members_facts three_nodes() {
  members_facts out;
  out.self = 1;
  out.now = {{1, {true, "a:1", "a:2"}},
             {2, {true, "b:1", "b:2"}},
             {3, {true, "c:1", "c:2"}}};
  out.last_index = 5000;
  out.followers = {{2, {5000, true, false, {}}}, {3, {5000, true, false, {}}}};
  return out;
}

domain::change_members ask(members_change kind, std::vector<uint64_t> ids) {
  domain::change_members out;
  out.kind = kind;
  out.ids = std::move(ids);
  return out;
}

errc refusal(const domain::change_members& what, const members_facts& facts) {
  auto got = next_members(what, facts);
  REQUIRE_FALSE(got);
  return got.reason().code;
}

} // namespace

TEST_CASE("of several voters that leave, the most silent one goes first") {
  auto facts = three_nodes();
  facts.followers[3] = {5000, GENERATE(true, false), false, 6};
  const auto next = *next_members(ask(members_change::set_voters, {1}), facts);
  REQUIRE(next);
  CHECK(raft::voters_of(*next) == std::set<raft::node_id>{1, 2});
}

TEST_CASE("a learner is added once") {
  auto facts = three_nodes();
  auto what = ask(members_change::add_learner, {4});
  what.raft = "d:1";
  auto next = *next_members(what, facts);
  REQUIRE(next);
  CHECK(next->at(4) == raft::member{false, "d:1", ""});
  facts.now = *next;
  CHECK_FALSE(*next_members(what, facts)); // as wanted
  what.raft = "e:1";
  CHECK(refusal(what, facts) == errc::bad_request);
}

TEST_CASE("a learner is there though it is reached under another address") {
  auto facts = three_nodes();
  auto what = ask(members_change::add_learner, {4});
  what.raft = "d:1";
  facts.as_added = **next_members(what, facts);
  facts.now = facts.as_added;
  facts.now[4].raft = "proxy:1";
  CHECK_FALSE(*next_members(what, facts));
}

TEST_CASE("a learner votes when it is within 1,000 entries") {
  auto facts = three_nodes();
  facts.now[4] = {false, "d:1", ""};
  auto what = ask(members_change::promote, {4});
  CHECK(refusal(what, facts) == errc::learner_behind);
  facts.followers[4] = {3999, true, false, {}};
  CHECK(refusal(what, facts) == errc::learner_behind);
  facts.followers[4].match = 4000;
  auto next = *next_members(what, facts);
  REQUIRE(next);
  CHECK(next->at(4).voter);
  CHECK(refusal(ask(members_change::promote, {9}), facts) == errc::not_found);
}

TEST_CASE("a refused promotion names its cause") {
  const auto message_for = [](raft::follower_status learner) {
    auto facts = three_nodes();
    facts.now[4] = {false, "d:1", ""};
    facts.followers[4] = learner;
    const auto refused = next_members(ask(members_change::promote, {4}), facts);
    REQUIRE_FALSE(refused);
    CHECK(refused.reason().code == errc::learner_behind);
    return refused.reason().detail;
  };
  using Catch::Contains;
  CHECK_THAT(message_for({0, false, false, {}}), Contains("does not respond"));
  CHECK_THAT(message_for({0, true, true, {}}), Contains("needs a snapshot"));
  CHECK_THAT(message_for({0, true, false, {}}), Contains("not acknowledged"));
  CHECK_THAT(message_for({1, true, false, {}}), Contains("1,000 entries"));
}

TEST_CASE("no change relies on a member that is silent or stalled") {
  auto facts = three_nodes();
  facts.now[4] = {false, "d:1", ""};
  facts.followers[4] = facts.followers[2];
  if (GENERATE(true, false))
    facts.stalled = {2, 4};
  else
    facts.followers[2].heard = facts.followers[4].heard = false;
  CHECK(refusal(ask(members_change::promote, {4}), facts) ==
        errc::learner_behind);
  CHECK(refusal(ask(members_change::remove, {3}), facts) == errc::no_quorum);
  CHECK(refusal(ask(members_change::set_voters, {1, 2}), facts) ==
        errc::no_quorum);
  CHECK(*next_members(ask(members_change::remove, {2}), facts));
}

TEST_CASE("a learner of an older version is upgraded before it votes") {
  auto facts = three_nodes();
  facts.now[4] = {false, "d:1", ""};
  facts.followers[4] = {4500, true, false, {}};
  facts.older = {4};
  auto what = ask(members_change::promote, {4});
  CHECK(refusal(what, facts) == errc::cluster_version);
  facts.older.clear();
  CHECK(*next_members(what, facts));
}

TEST_CASE("voters are replaced one at a time, new ones first") {
  auto facts = three_nodes();
  facts.now[4] = {false, "d:1", ""};
  facts.followers[4] = {5000, true, false, {}};
  auto what = ask(members_change::set_voters, {1, 2, 4});
  auto first = *next_members(what, facts);
  REQUIRE(first);
  CHECK(raft::voters_of(*first) == std::set<raft::node_id>{1, 2, 3, 4});
  facts.now = *first;
  auto second = *next_members(what, facts);
  REQUIRE(second);
  CHECK(raft::voters_of(*second) == std::set<raft::node_id>{1, 2, 4});
  facts.now = *second;
  CHECK_FALSE(*next_members(what, facts));
}

TEST_CASE("the last voter stays, and a change needs a live majority") {
  members_facts alone;
  alone.self = 1;
  alone.now = {{1, {}}};
  CHECK(refusal(ask(members_change::remove, {1}), alone) == errc::last_voter);
  CHECK(refusal(ask(members_change::set_voters, {}), alone) ==
        errc::last_voter);
  CHECK_FALSE(*next_members(ask(members_change::remove, {7}), alone));
  auto facts = three_nodes();
  facts.followers[3].heard = false;
  // Without the live node 2 only one of two would be left.
  CHECK(refusal(ask(members_change::remove, {2}), facts) == errc::no_quorum);
  CHECK(*next_members(ask(members_change::remove, {3}), facts));
  // It answers, and has yet to get what the others have.
  facts.followers[3] = {0, true, false, {}};
  CHECK(refusal(ask(members_change::remove, {2}), facts) == errc::no_quorum);
  CHECK(*next_members(ask(members_change::remove, {3}), facts));
  facts.followers[2].heard = false;
  CHECK(refusal(ask(members_change::remove, {3}), facts) == errc::no_quorum);
}

} // namespace members_plan_test
