#include "cluster.hpp"

#include <catch2/catch.hpp>

namespace small_disk_test {

using namespace queen::raft;
using namespace queen::raft::testing;

constexpr uint64_t grace = space_budget::grace_bytes;

TEST_CASE("sent bytes count against a member's space for two periods") {
  space_budget space;
  space.set_storable(4 * grace);
  space.spend(3 * grace);
  for (int period = 0; period < 2; ++period) {
    CHECK(space.can_send(grace));
    CHECK_FALSE(space.can_send(grace + 1));
    space.begin_period();
  }
  CHECK(space.can_send(4 * grace));
  CHECK_FALSE(space.can_store(4 * grace + 1));
}

TEST_CASE("a member without space gets its grace once") {
  space_budget space;
  space.set_storable(0);
  REQUIRE(space.can_send(grace));
  space.spend(grace);
  space.begin_period();
  space.begin_period();
  space.set_storable(0);
  CHECK_FALSE(space.can_send(1));
}

TEST_CASE("a member without space gets entries only if a majority needs it") {
  cluster nodes(3);
  nodes.start_all();
  nodes.elect(1);
  nodes.raft(1).set_member_limits(3, {.storable_bytes = 0});
  nodes.cut(2);
  const auto index = nodes.raft(1).propose(bytes(std::string(2 * grace, 'x')));
  REQUIRE(index);
  nodes.run(3);
  CHECK(nodes.raft(3).log().last_index() < *index);
  nodes.run(10);
  CHECK(nodes.raft(1).log().commit_index() == *index);
}

TEST_CASE("a backlog on disk is sent only if all of it fits") {
  const bool fits = GENERATE(true, false);
  cluster nodes(3);
  nodes.given.retain_bytes_max = 1;
  nodes.start_all();
  nodes.elect(1);
  nodes.write(1);
  nodes.crash(3);
  for (int n = 0; n < 4; ++n)
    nodes.raft(1).compact(nodes.write(1, std::string(grace, 'x')));
  nodes.raft(1).set_member_limits(3,
                                  {.storable_bytes = (fits ? 5 : 3) * grace});
  nodes.start(3);
  nodes.run(60);
  CHECK(nodes.raft(3).log().last_index() == nodes.raft(1).log().last_index());
  const bool got_snapshot = nodes.at(3).base.index != 0;
  CHECK(got_snapshot == !fits);
}

} // namespace small_disk_test
