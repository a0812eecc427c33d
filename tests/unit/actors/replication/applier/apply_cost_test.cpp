#include "actors/replication/applier/apply_cost.hpp"

#include <catch2/catch.hpp>

namespace apply_cost_test {

using namespace queen::actors;
using namespace queen::domain;

TEST_CASE("an effect that stands for many rows counts as many") {
  const auto cost_of = [](std::vector<effect> effects) {
    log_entry entry;
    entry.effects = std::move(effects);
    return apply_cost(entry);
  };
  erase_partitions removal;
  CHECK(cost_of({put_kv{}, append{}, removal}) == 3);
  removal.partitions.resize(300);
  CHECK(cost_of({removal, end_rows{500}}) == 800);
  CHECK(cost_of({tally_queue{}}) == apply_cost_per_activation);
  CHECK(cost_of({survey_queue{}}) == apply_cost_per_activation);
  CHECK(cost_of({erase_queue{}}) == apply_cost_per_activation);
}

} // namespace apply_cost_test
