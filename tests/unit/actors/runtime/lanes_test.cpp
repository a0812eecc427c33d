#include "actors/runtime/lanes.hpp"

#include <catch2/catch.hpp>

#include <map>

namespace lanes_test {

using namespace queen::actors;

namespace {

/// The load of each lane in a group with many partitions, where each role
/// counts 1 and all partitions together count 2.
std::map<size_t, double> work_of(const lane_plan& plan, uint32_t group) {
  constexpr queen::domain::partition_id partitions =
    840; // divisible by every lane count
  std::map<size_t, double> out;
  for (auto role : {lane_role::tenant_group, lane_role::consumer_groups,
                    lane_role::raft, lane_role::applier})
    out[plan.of(role, group).number] += 1;
  for (queen::domain::partition_id id = 1; id <= partitions; ++id)
    out[plan.of_partition(group, id).number] += 2.0 / partitions;
  return out;
}

} // namespace

TEST_CASE("a single lane holds all actors and uses direct dispatch") {
  lane_plan plan{1};
  CHECK(work_of(plan, 0).size() == 1);
  CHECK(plan.of_partition(3, 17).dispatch_table ==
        plan.of(lane_role::raft, 0).dispatch_table);
  CHECK(plan.of(lane_role::raft, 0).dispatch_table);
  CHECK_FALSE(lane_plan{}.of(lane_role::raft, 0).dispatch_table);
}

TEST_CASE("all lanes have work, and partitions never share one with a role") {
  for (size_t count = 2; count <= 8; ++count) {
    lane_plan plan{count};
    for (uint32_t group = 0; group < 3; ++group) {
      INFO(count << " lanes, group " << group);
      CHECK(work_of(plan, group).size() == count);
      for (auto role : {lane_role::tenant_group, lane_role::applier})
        for (queen::domain::partition_id id = 1; id <= count; ++id)
          CHECK(plan.of(role, group).number !=
                plan.of_partition(group, id).number);
    }
  }
  CHECK(work_of(lane_plan{8}, 0)[0] == 1);
}

TEST_CASE("KV and the timer wheel never share the applier's lane") {
  for (size_t count = 2; count <= 8; ++count) {
    const lane_plan plan{count};
    const auto applier = plan.of(lane_role::applier, 1).number;
    CHECK(plan.of_kv(1).number != applier);
    CHECK(plan.of_timer_wheel(1).number != applier);
  }
}

} // namespace lanes_test
