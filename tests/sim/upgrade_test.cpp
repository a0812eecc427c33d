// Upgrades, one step at a time. The modes `upgrade` and `old-data` run them
// under faults.

#include "actors/replication/applier/applier_state.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/old_data.hpp"
#include "tests/sim/scripted_cluster.hpp"

#include <catch2/catch.hpp>

namespace upgrade_test {

using namespace queen;
using namespace queen::sim;
using Catch::Contains;

TEST_CASE("a cluster stays at the previous level until every node is upgraded "
          "and the operator raises it") {
  world::options options;
  options.nodes = 3;
  options.previous_release = ~uint64_t{0};
  scripted_cluster script{options};
  script.cluster.check_levels();
  const auto raise = [&] {
    return script.outcome(1, [] {
      return domain::raise_format{domain::default_tenant(), newest_level};
    });
  };
  const auto require_level = [&](format_level expected) {
    for (raft::node_id id = 1; id <= options.nodes; ++id) {
      REQUIRE(script.push(id) == "ok");
      script.wait(second);
      REQUIRE(script.node(id).node()->status(0).level == expected);
    }
  };

  for (raft::node_id id = 1; id <= options.nodes; ++id) {
    REQUIRE_THAT(raise(), Contains("node " + std::to_string(id) + " reads"));
    script.restart(id);
    require_level(serving_level);
  }
  REQUIRE(raise() == "ok");
  require_level(newest_level);
  script.cluster.skip_time(second);
  script.settle();
  require_level(newest_level);
  CHECK(script.cluster.complaints_so_far() == complaints{});
}

TEST_CASE("a raise changes no earlier row, however entries are batched") {
  REQUIRE(domain::encode(domain::partition_row{}, first_level) !=
          domain::encode(domain::partition_row{}, serving_level));
  const auto rows_after_raise = [](bool in_one_batch) {
    const auto volume = std::make_shared<persistence::memory_volume>();
    persistence::memory_store store{volume, "store"};
    actors::applier_state applier{store};
    REQUIRE(applier.load());
    for (uint64_t index = 1; index <= old_entry_count; ++index)
      REQUIRE(applier.apply(index, 1, old_entry(0, index, first_level)));
    if (!in_one_batch)
      REQUIRE(applier.commit());
    REQUIRE(applier.apply(old_entry_count + 1, 2, {0, {}, {}, serving_level}));
    REQUIRE(applier.commit());
    REQUIRE(store.flush());
    return *volume->durable("store");
  };
  CHECK((rows_after_raise(true) == rows_after_raise(false)));
}

} // namespace upgrade_test
