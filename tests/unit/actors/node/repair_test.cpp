// The two decisions of a repair: how data may be replaced, and when peers have
// shown that they hold it.

#include "actors/node/recovery/source_watch.hpp"

#include <catch2/catch.hpp>

namespace repair_test {

using namespace queen;
using namespace queen::actors;

namespace {

const raft::members one{{1, {}}}, three{{1, {}}, {2, {}}, {3, {}}};
constexpr int64_t election_us = 1000;

domain::uuid cluster_id(uint8_t number) {
  domain::uuid id;
  id.bytes[0] = number;
  return id;
}

directory_survey corrupt_store(raft::members members, bool covered = false) {
  return {
    true,
    to_string(cluster_id(1)),
    {{{3, 70}, raft::log_origin::shared, std::move(members), covered, true}}};
}

/// Nodes 2 and 3 have announced that they belong to this cluster.
source_watch watch_of(directory_survey survey, uint8_t cluster = 1) {
  source_watch watch{std::move(survey), three, election_us};
  for (raft::node_id peer : {2, 3})
    watch.on_announcement(peer, {newest_level, 0, cluster_id(cluster), ""});
  return watch;
}

raft::message log_of(raft::node_id from, raft::log_position last) {
  return {from, 1, raft::vote_request{9, last.index, last.term, true}};
}

raft::message heartbeat(raft::term_t term) {
  raft::append_request request;
  request.term = term;
  return {2, 1, request};
}

} // namespace

TEST_CASE("a store is rebuilt only from an intact log that covers it") {
  auto survey = corrupt_store(three, true);
  survey.groups.push_back({});
  const auto plan = plan_repair(survey, 1, three, true);
  CHECK(std::get<rebuild_stores>(plan).groups == std::vector<uint32_t>{0});
  SECTION("another store is corrupt") {
    survey.groups[1].store_corrupt = true;
  }
  SECTION("the log is corrupt") {
    survey.log_intact = false;
  }
  CHECK(std::holds_alternative<copy_from_peers>(
    plan_repair(survey, 1, three, true)));
}

TEST_CASE("the stored membership decides whether a copy can exist") {
  const auto stops = [](const raft::members& stored,
                        const raft::members& configured, bool listens = true) {
    return std::holds_alternative<keep_and_stop>(
      plan_repair(corrupt_store(stored), 1, configured, listens));
  };
  CHECK(stops(one, three));
  CHECK_FALSE(stops(three, one));
  CHECK_FALSE(stops({}, one));
  CHECK(stops(three, one, false));
}

TEST_CASE("only a log or a leader that is not behind proves a source") {
  auto watch = watch_of(corrupt_store(three));
  watch.on_message(0, log_of(3, {3, 69}), 0);
  watch.on_message(0, log_of(2, {2, 90}), 0);
  watch.on_message(0, heartbeat(2), 0);
  REQUIRE_FALSE(watch.proven());
  CHECK_THAT(watch.report(), Catch::Contains("after index 69: start node 3"));
  watch.on_message(0, GENERATE(log_of(3, {3, 70}), heartbeat(3)), 0);
  CHECK(watch.proven());
}

TEST_CASE("another cluster is no source") {
  auto watch = watch_of(corrupt_store(three), 2);
  watch.on_message(0, heartbeat(9), 0);
  REQUIRE_FALSE(watch.proven());
  CHECK_THAT(watch.report(), Catch::Contains("another cluster"));
}

TEST_CASE("an unreadable log needs a majority without it") {
  auto survey = corrupt_store(three);
  survey.groups[0].end = {};
  auto watch = watch_of(survey);
  watch.on_message(0, log_of(3, {9, 999}), 0);
  watch.on_message(0, heartbeat(9), 0);
  watch.on_message(0, heartbeat(9), election_us);
  REQUIRE_FALSE(watch.proven());
  watch.on_message(0, GENERATE(log_of(2, {1, 1}), heartbeat(9)),
                   2 * election_us);
  CHECK(watch.proven());
}

} // namespace repair_test
