#include "tests/sim/checkers/format_levels.hpp"

#include <catch2/catch.hpp>

namespace format_levels_test {

using namespace queen::sim;

TEST_CASE("levels: a group does no work until it has the serving level") {
  level_history history{10, 3, 1};
  CHECK(history.on_commit({3, 1, true}).empty()); // an old release wrote it
  CHECK(history.check_result().size() == 1);
  SECTION("the raise comes first") {
    CHECK(history.on_commit({4, 10, false}).empty());
    CHECK(history.on_commit({5, 10, true}).empty());
    CHECK(history.check_result().empty());
  }
  SECTION("a request's entry comes first") {
    CHECK(history.on_commit({4, GENERATE(1U, 10U), true}).size() == 1);
  }
}

TEST_CASE("levels: only a new group goes beyond the serving level by itself") {
  CHECK(level_history{10, 0, 1}.on_commit({2, 11, false}).empty());
  CHECK(level_history{10, 3, 1}.on_commit({5, 11, false}).size() == 1);
}

TEST_CASE("levels: only the operator's own entry raises a serving group") {
  level_history history{10, 5, 10};
  const bool is_requested = GENERATE(false, true);
  const bool does_work = GENERATE(false, true);
  if (is_requested)
    history.on_raise_request(11);
  CHECK(history.on_commit({6, 11, does_work}).empty() ==
        (is_requested && !does_work));
}

TEST_CASE("levels: a node that has applied a raise reports its level") {
  level_history history{10, 5, 10};
  history.on_raise_request(11);
  REQUIRE(history.on_commit({8, 11, false}).empty());
  // This entry was proposed before the raise had committed.
  REQUIRE(history.on_commit({9, 10, true}).empty());
  CHECK(history.check_node(4, 1).empty());
  CHECK(history.check_node(7, 10).empty());
  CHECK(history.check_node(9, 11).empty());
  CHECK(history.check_node(8, 10).size() == 1);
  CHECK(history.check_node(9, 10).size() == 1);
}

} // namespace format_levels_test
