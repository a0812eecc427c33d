#include "actors/replication/applier/disk_room.hpp"
#include "actors/replication/applier/reclaim_planner.hpp"

#include "actors/domain/rows.hpp"

#include <catch2/catch.hpp>

namespace reclaim_planner_test {

using namespace queen;

namespace {

constexpr uint64_t mib = 1 << 20;

struct after_boot {
  actors::reclaim_planner planner;

  after_boot() { REQUIRE(reclaims()); }

  bool reclaims() { return !planner.end_interval().ranges.empty(); }
};

} // namespace

TEST_CASE("reclaim: after a boot, messages and keys are candidates once") {
  actors::reclaim_planner planner;
  CHECK(planner.has_work());
  const auto plan = planner.end_interval();
  CHECK_FALSE(plan.needs_checkpoint);
  for (const auto& key :
       {domain::key::appends_of(5, 6), domain::key::kv_of({}, "n")})
    CHECK(std::any_of(plan.ranges.begin(), plan.ranges.end(),
                      [&](const auto& range) {
                        return range.lower < key && key < range.upper;
                      }));
  CHECK_FALSE(planner.has_work());
}

TEST_CASE_METHOD(after_boot,
                 "reclaim: steady pushes defer it until they stop") {
  for (const char* upper : {"a3", "a9", "a5"}) {
    planner.add({10 * mib, {"a1", upper, 10 * mib}});
    CHECK_FALSE(reclaims());
    CHECK(planner.has_work());
  }
  const auto range = planner.end_interval().ranges.at(0);
  CHECK(range.lower == "a1");
  CHECK(range.upper == "a9");
  CHECK(range.bytes == 30 * mib);
}

TEST_CASE_METHOD(after_boot, "reclaim: a shrinking store does not wait") {
  planner.add({10 * mib, {"a1", "a2", 100 * mib}});
  CHECK(planner.end_interval().needs_checkpoint);
  CHECK_FALSE(planner.end_interval().needs_checkpoint);
}

TEST_CASE_METHOD(after_boot, "reclaim: small trims add up") {
  planner.add({0, {"a1", "a2", mib / 2}});
  CHECK_FALSE(planner.has_work());
  planner.add({0, {"a1", "a2", mib / 2}});
  CHECK(reclaims());
}

TEST_CASE_METHOD(after_boot,
                 "reclaim: new keys defer erased keys, but not messages") {
  const auto messages = domain::key::appends_of_queue(1);
  const auto key = domain::key::kv_of({}, "n");
  actors::space_changes changes{
    0, {messages, messages + "z", 10 * mib}, 10 * mib};
  changes.records.add(key, 10 * mib);
  planner.add(changes);
  for (const auto& lower : {messages, key.substr(0, 1)}) {
    const auto plan = planner.end_interval();
    REQUIRE(plan.ranges.size() == 1);
    CHECK(plan.ranges[0].lower == lower);
    CHECK(plan.needs_checkpoint);
  }
  CHECK_FALSE(planner.has_work());
}

TEST_CASE("reclaim: without room, erased keys wait and take no checkpoint") {
  actors::reclaim_planner planner;
  actors::space_changes changes;
  changes.records.add(domain::key::kv_of({}, "n"), 10 * mib);
  planner.add(changes);
  const auto plan = planner.end_interval(false);
  REQUIRE(plan.ranges.size() == 1);
  CHECK(domain::key::appends_of(5, 6).starts_with(plan.ranges[0].lower));
  CHECK_FALSE(plan.needs_checkpoint);
  CHECK(planner.has_work());
  CHECK(planner.end_interval(true).needs_checkpoint);
}

TEST_CASE("reclaim: the room needed grows with the store, up to a bound") {
  std::vector<persistence::store::sizes> stores(1);
  CHECK_FALSE(actors::room_for(stores, 0).can_compact);
  stores[0].disk_bytes = 500 * mib;
  CHECK_FALSE(actors::room_for(stores, 500 * mib).can_compact);
  CHECK(actors::room_for(stores, 600 * mib).can_compact);
  stores[0].disk_bytes = 500'000 * mib;
  CHECK(actors::room_for(stores, 3000 * mib).can_compact);
}

TEST_CASE("reclaim: the room needed includes the flushes of all groups") {
  std::vector<persistence::store::sizes> stores(1);
  CHECK(actors::room_for(stores, 100 * mib).can_compact);
  stores.resize(16, {.memtable_bytes = 12 * mib});
  CHECK_FALSE(actors::room_for(stores, 100 * mib).can_compact);
}

TEST_CASE("stores flush early only when the disk is short of space") {
  const std::vector<persistence::store::sizes> stores(
    4, {.memtable_bytes = 8 * mib});
  CHECK(actors::room_for(stores, 100 * mib).should_flush);
  CHECK_FALSE(actors::room_for(stores, 200 * mib).should_flush);
}

} // namespace reclaim_planner_test
