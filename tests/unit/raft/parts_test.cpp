#include "tests/unit/raft/cluster.hpp"

#include <catch2/catch.hpp>

namespace parts_test {

using namespace queen::raft;
using namespace queen::raft::testing;

/// Node 1 of three in term 3, with entries of the terms 1, 2 and 2.
struct stored_node {
  restored disk{{3, 0}, 0, 0, full_group(3), log_of({1, 2, 2})};
  replica node{{}, disk};
};

append_request append_after(index_t index, term_t term,
                            std::vector<entry> entries = {}) {
  return {3, index, term, 0, 0, 0, std::move(entries)};
}

TEST_CASE_METHOD(stored_node,
                 "a replaced entry is delivered only once it is durable") {
  auto& log = node.log;
  CHECK_FALSE(log.try_append(append_after(3, 3)));
  CHECK(log.conflict_hint(3) == 2);
  REQUIRE(log.try_append(append_after(1, 1, {command(3, 2)})));
  CHECK(log.last_index() == 2);
  log.commit(2);
  CHECK(node.take_output().committed.size() == 1);
  CHECK_FALSE(log.on_persisted(2, 2));
  CHECK(log.on_persisted(3, 2));
  CHECK(node.take_output().committed.at(0).term == 3);
  CHECK_FALSE(log.is_well_formed(append_after(1, 1, {command(2, 2)})));
}

TEST_CASE_METHOD(stored_node,
                 "a leader with a different entry stays foreign for its term") {
  auto& history = node.history;
  const auto different = append_after(2, 2, {command(2, 3, "other")});
  CHECK(history.examine(2, different, 3, 100).report.value().index == 3);
  const auto heartbeat = history.examine(2, append_after(3, 2), 3, 119);
  CHECK((heartbeat.is_foreign && !heartbeat.report));
  CHECK(history.examine(2, different, 3, 120).report.value().majority);
  CHECK_FALSE(history.examine(3, append_after(3, 2), 3, 120).is_foreign);
}

TEST_CASE_METHOD(stored_node,
                 "an election needs pre-votes, then votes, from voters") {
  using outcome = election::outcome;
  election candidate{node};
  CHECK(candidate.campaign(election::kind::pre_vote) == outcome::open);
  CHECK(node.state.term == 3);
  CHECK(candidate.on_response(2, {4, true, true}) == outcome::open);
  CHECK(node.state == hard_state{4, 1});
  CHECK(candidate.on_response(9, {4, true, false}) == outcome::open);
  CHECK(candidate.on_response(3, {4, true, false}) == outcome::won);
}

TEST_CASE("an empty node founds a group once every voter has reported") {
  restored disk{{}, 0, 0, full_group(3), {}, 0, true};
  replica node{{}, disk};
  data_recovery recovery{node, disk};
  const auto empty_log = recovery.log_report();
  CHECK_FALSE(recovery.record_voter_log(2, empty_log, {}));
  CHECK(recovery.unheard() == std::set<node_id>{3});
  CHECK(recovery.ignores_candidate(2));
  CHECK(recovery.record_voter_log(3, empty_log, {}));
  CHECK(recovery.is_founder());
  CHECK_FALSE(recovery.ignores_candidate(2));
}

TEST_CASE_METHOD(
  stored_node,
  "a follower shows at once that it is alive, and accepts when durable") {
  election elections{node};
  data_recovery recovery{node, disk};
  append_receiver receiver{node, elections, recovery};
  auto request = append_after(3, 2, {command(3, 4)});
  request.done_with = 3; // so that there is no entry to compare
  receiver.on_request(2, request);
  CHECK(node.hears_leader());
  CHECK_FALSE(std::get<append_response>(node.out.appends.at(0).body).accepted);
  CHECK(std::get<append_response>(node.out.messages.at(0).body).index == 4);
}

TEST_CASE_METHOD(stored_node,
                 "only possible responses of this term advance a follower") {
  replicator followers{node};
  CHECK_FALSE(followers.on_response(3, {2, true, 3}));
  CHECK_FALSE(followers.on_response(3, {3, true, 4}));
  CHECK_FALSE(followers.on_response(9, {3, true, 3}));
  CHECK(followers.match(3) == 0);
  CHECK(followers.on_response(3, {3, true, 3}));
  CHECK(followers.successor() == 3);
}

TEST_CASE_METHOD(
  stored_node,
  "a leadership starts with its own entry and ends without a quorum") {
  leader_state leader{node};
  CHECK(node.take_output().entries.size() == 1);
  node.log.on_persisted(3, 4);
  CHECK(leader.on_response(2, {3, true, 3}) == tenure::continues);
  CHECK(node.log.commit_index() == 0);
  CHECK(leader.on_response(2, {3, true, 4}) == tenure::continues);
  CHECK(leader.is_established());
  leader.read(7);
  node.now += node.settings.election_ticks;
  CHECK(leader.tick() == tenure::ends);
  leader.fail_reads();
  CHECK_FALSE(node.out.reads.at(0).after);
}

} // namespace parts_test
