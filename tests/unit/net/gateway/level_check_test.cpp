#include "net/gateway/level_check.hpp"

#include <catch2/catch.hpp>

namespace level_check_test {

using namespace queen;
using namespace queen::net;

namespace {

result<format_level> level_in(const std::optional<std::string>& header) {
  return read_client_level([&](std::string_view) { return header; });
}

} // namespace

TEST_CASE("Queen-Level is a format level, or absent") {
  CHECK(*level_in(std::nullopt) == 0);
  CHECK(*level_in("11") == 11);
  for (const auto* text : {"", "0", "-1", "11.0", "267", "11, 11", "eleven"})
    CHECK(level_in(text).reason().code == errc::bad_request);
}

TEST_CASE("only a node that has caught up calls its cluster too old") {
  CHECK(check_client_level(0, serving_level, true));
  CHECK(check_client_level(newest_level, newest_level, false));
  CHECK(check_client_level(newest_level, serving_level, false).reason().code ==
        errc::no_leader);
  const auto refused = check_client_level(newest_level, serving_level, true);
  CHECK(refused.reason().code == errc::cluster_version);
  CHECK(refused.reason().detail.contains("queenctl cluster format 11"));
  CHECK(
    check_client_level(newest_level + 1, newest_level, false).reason().code ==
    errc::cluster_version);
}

} // namespace level_check_test
