#include "actors/replication/raft/membership_change.hpp"
#include "tests/unit/actors/replication/raft/single_voter.hpp"

#include <catch2/catch.hpp>

namespace membership_change_test {

using namespace queen;

namespace {

struct recorded_replies : domain::reply_port {
  void deliver(uint64_t request, domain::reply response) override {
    replies.emplace(request, std::move(response));
  }
  std::map<uint64_t, domain::reply> replies;
};

struct leader : test::single_voter {
  leader() { sync(); }

  bool begin(domain::members_change kind, uint64_t id) {
    domain::change_members command;
    command.kind = kind;
    command.ids = {id};
    command.raft = "b:1";
    command.http = "b:2";
    return change.begin(
      {std::make_shared<const domain::change_members>(command), {port, id}});
  }
  void advance() { change.advance(wiring.core->log().delivered()); }
  errc error_of(uint64_t id) const {
    return std::get<error>(port->replies.at(id)).code;
  }

  std::shared_ptr<recorded_replies> port = std::make_shared<recorded_replies>();
  actors::membership_change change{wiring};
};

} // namespace

TEST_CASE("a membership change is acknowledged once its entry has committed") {
  leader node;
  REQUIRE(node.begin(domain::members_change::add_learner, 2));
  node.advance();
  node.advance();
  CHECK(node.wiring.core->log().changes_members());
  CHECK(node.port->replies.empty());
  node.sync();
  node.advance();
  const auto& reply = std::get<domain::members_reply>(node.port->replies.at(2));
  CHECK(reply.groups.at(0).members.size() == 2);
}

TEST_CASE("a second membership change is rejected while one is in progress") {
  leader node;
  REQUIRE(node.begin(domain::members_change::add_learner, 2));
  node.advance();
  CHECK_FALSE(node.begin(domain::members_change::add_learner, 3));
  CHECK(node.error_of(3) == errc::change_in_progress);
  CHECK_FALSE(node.port->replies.contains(2));
}

TEST_CASE("the members can be read while a change is in progress") {
  leader node;
  REQUIRE(node.begin(domain::members_change::add_learner, 2));
  node.advance();
  CHECK_FALSE(node.begin(domain::members_change::none, 3));
  CHECK(
    std::holds_alternative<domain::members_reply>(node.port->replies.at(3)));
}

TEST_CASE("an impossible membership change fails and allows the next") {
  leader node;
  REQUIRE(node.begin(domain::members_change::remove, 1));
  node.advance();
  CHECK(node.error_of(1) == errc::last_voter);
  CHECK(node.begin(domain::members_change::add_learner, 2));
}

TEST_CASE("an abandoned membership change completes with retry") {
  leader node;
  REQUIRE(node.begin(domain::members_change::add_learner, 2));
  node.advance();
  node.change.abandon();
  CHECK(node.error_of(2) == errc::retry);
}

} // namespace membership_change_test
