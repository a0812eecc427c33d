// The failover policy against the table that all SDKs share.

#include "net/sdk/cpp/failover.hpp"
#include "net/sdk/cpp/json_text.hpp"
#include "tests/support/source_dir.hpp"

#include <catch2/catch.hpp>

#include <array>
#include <fstream>
#include <sstream>

namespace failover_table_test {

namespace failover = queen::client::failover;
using queen::client::json_view;
using std::chrono::milliseconds;

namespace {

std::vector<json_view> rows_of(std::string_view section) {
  static const auto table = [] {
    const std::ifstream file{queen::test::source_dir() +
                             "/tests/conformance/golden/failover.json"};
    std::ostringstream text;
    text << file.rdbuf();
    return text.str();
  }();
  auto rows = json_view{table}[section].elements();
  REQUIRE_FALSE(rows.empty());
  return rows;
}

int number(json_view value) {
  return static_cast<int>(value.integer().value_or(0));
}

} // namespace

TEST_CASE("a failed attempt has the same consequences in every SDK") {
  using end = queen::client::attempt::end;
  constexpr std::array actions{"report", "wait", "move"};
  constexpr std::array budgets{"none", "outage", "election", "capacity"};
  for (auto row : rows_of("attempts")) {
    INFO(row.text());
    const auto ending = row["ending"].string();
    const auto reaction =
      failover::react_to(ending == "not_sent" ? end::not_sent
                         : ending == "lost"   ? end::lost
                                              : end::answered,
                         number(row["status"]), row["code"].string());
    CHECK(row["action"].string() ==
          actions.at(static_cast<size_t>(reaction.next)));
    CHECK(row["budget"].string() ==
          budgets.at(static_cast<size_t>(reaction.limit)));
    CHECK(row["avoidsNode"].is_true() == reaction.avoids_node);
    CHECK(row["inDoubt"].is_true() == reaction.in_doubt);
  }
}

TEST_CASE("a probe has the same result in every SDK") {
  constexpr std::array names{"healthy", "unhealthy", "silent"};
  for (auto row : rows_of("probes")) {
    INFO(row.text());
    const auto health =
      failover::health_of(row["timedOut"].is_true(), number(row["status"]),
                          row["fromBroker"].is_true());
    CHECK(row["health"].string() == names.at(static_cast<size_t>(health)));
  }
}

TEST_CASE("with one address, every SDK reconnects after the same time") {
  for (auto row : rows_of("oneAddress")) {
    INFO(row.text());
    const auto limit = failover::stall_limit(
      row["target"].string(), static_cast<size_t>(number(row["bodyBytes"])),
      static_cast<unsigned>(number(row["stalls"])));
    CHECK(limit.value_or(milliseconds{0}).count() == number(row["limitMs"]));
  }
}

TEST_CASE("every SDK repeats the same unfenced writes") {
  for (auto row : rows_of("unfenced")) {
    INFO(row.text());
    const auto safety = queen::client::retry_safety_of(row["method"].string(),
                                                       row["target"].string());
    CHECK(may_repeat(safety, number(row["status"]), row["code"].string()) ==
          row["repeats"].is_true());
  }
}

TEST_CASE("a pop that commits on delivery is recognized in every spelling") {
  for (auto row : rows_of("rawPops")) {
    INFO(row.text());
    const auto safety =
      queen::client::retry_safety_of("GET", row["target"].string());
    CHECK(may_repeat(safety, 0, "") == !row["commitsOnDelivery"].is_true());
  }
}

TEST_CASE("every SDK reports the same outcomes as unknown") {
  for (auto row : rows_of("afterDoubt")) {
    INFO(row.text());
    CHECK(failover::leaves_outcome_unknown(
            number(row["status"]), row["body"].text(), row["final"].is_true(),
            milliseconds{number(row["doubtMs"])}) == row["unknown"].is_true());
  }
}

} // namespace failover_table_test
