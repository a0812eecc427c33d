#include "actors/replication/raft/majority_space.hpp"
#include "tests/unit/actors/replication/raft/single_voter.hpp"

#include <catch2/catch.hpp>

namespace majority_space_test {

using namespace queen;

TEST_CASE("a standalone leader's writes do not count against a new voter") {
  constexpr uint64_t storable = 1 << 20;
  test::single_voter node;
  auto& allowance = node.wiring.status->allowance;
  actors::majority_space space{node.wiring};
  REQUIRE(allowance.take(10 * storable));

  actors::leadership_view view;
  view.leads = true;
  view.members[1].voter = true;
  view.members[2].voter = true;
  view.followers[2].heard = true;
  view.reports[2].limits.storable_bytes = storable;
  space.resume();
  for (uint32_t tick = 0; tick <= raft::options{}.heartbeat_ticks; ++tick)
    space.tick(view);
  CHECK(allowance.take(storable));
  CHECK_FALSE(allowance.take(1));
}

} // namespace majority_space_test
