#include "net/ctl/arguments.hpp"
#include "net/ctl/time_format.hpp"

#include <catch2/catch.hpp>

namespace arguments_test {

using namespace queen::ctl;

namespace {

std::string usage_error_of(const std::vector<std::string>& argv) {
  try {
    arguments::parse(argv);
    return "";
  } catch (const command_error& failure) {
    CHECK(failure.code == exit_code::usage_error);
    return failure.what();
  }
}

} // namespace

TEST_CASE("flags are accepted in any position and in every common syntax") {
  auto args = arguments::parse({"--server", "http://a", "q", "ls", "--limit=5",
                                "--namespace", "shop", "-qo", "json"});
  CHECK(args.selected()->name == "queue list");
  CHECK(args.number("limit") == 5);
  CHECK(args.text("namespace") == "shop");
  CHECK(args.text("server") == "http://a");
  CHECK(args.text("output") == "json");
  CHECK(args.enabled("quiet"));
  CHECK(arguments::parse({"pop", "x", "-n5"}).number("limit") == 5);
  CHECK(arguments::parse({"pop", "x", "-n=5"}).number("limit") == 5);
  CHECK(
    arguments::parse({"pop", "x", "--auto-ack"}).enabled("commit-on-delivery"));
}

TEST_CASE("a boolean flag that defaults to true can be disabled") {
  CHECK(arguments::parse({"pop", "x"}).enabled("wait"));
  CHECK_FALSE(arguments::parse({"pop", "x", "--wait=false"}).enabled("wait"));
}

TEST_CASE("negative numbers and arguments after -- are not flags") {
  CHECK(arguments::parse({"kv", "incr", "ns", "k", "-5"}).positional(2) ==
        "-5");
  CHECK(arguments::parse({"queue", "depth", "--", "--odd"}).positional(0) ==
        "--odd");
  CHECK(arguments::parse({"queue", "depth", ""}).positionals().size() == 1);
}

TEST_CASE("a usage error names the problem and suggests a correction") {
  CHECK(usage_error_of({"quene"}).find("\"queue\"") != std::string::npos);
  CHECK(usage_error_of({"kv", "set"}).find("\"put\"") != std::string::npos);
  CHECK(usage_error_of({"pop", "x", "--group", "g"}).find("\"cg\"") !=
        std::string::npos);
  CHECK(usage_error_of({"queue", "lst"}).find("\"list\"") != std::string::npos);
  CHECK(usage_error_of({"queue", "list", "--limt", "5"}).find("\"limit\"") !=
        std::string::npos);
  CHECK(usage_error_of({"pop", "x", "--limit", "many"})
          .find("non-negative integer") != std::string::npos);
  CHECK(usage_error_of({"pop", "x", "--timeout", "soon"}).find("duration") !=
        std::string::npos);
  CHECK(usage_error_of({"pop", "x", "--from-mode", "old"}).find("all, new") !=
        std::string::npos);
  CHECK(usage_error_of({"pop", "x", "--limit"}).find("needs a value") !=
        std::string::npos);
  CHECK(usage_error_of({"queue", "describe"}).find("<queue>") !=
        std::string::npos);
  CHECK(usage_error_of({"queue", "describe", "a", "b"}).find("too many") !=
        std::string::npos);
  CHECK(usage_error_of({"pop", "x", "-z"}).find("-z") != std::string::npos);
}

// -- times --------------------------------------------------------------------

TEST_CASE("durations accept units and default to seconds") {
  auto ms = [](const char* text) {
    auto parsed = parse_duration(text);
    return parsed ? parsed->count() : -1;
  };
  CHECK(ms("10s") == 10'000);
  CHECK(ms("1m30s") == 90'000);
  CHECK(ms("250ms") == 250);
  CHECK(ms("1.5h") == 5'400'000);
  CHECK(ms("7d") == 604'800'000);
  CHECK(ms("300") == 300'000);
  for (auto invalid :
       {"", "s", "10x", "-5s", "5s6", "inf", "nan", "99999999999d"})
    CHECK(ms(invalid) == -1);
}

TEST_CASE("durations are formatted with at most two units") {
  CHECK(format_duration(0) == "0s");
  CHECK(format_duration(0.25) == "250ms");
  CHECK(format_duration(77) == "1m17s");
  CHECK(format_duration(3605) == "1h");
  CHECK(format_duration(11100) == "3h5m");
  CHECK(format_duration(800000) == "9d6h");
}

TEST_CASE("time positions accept keywords, relative times and timestamps") {
  constexpr time_us now = 1'785'409'364'512'873; // 2026-07-30T11:02:44.512873Z
  auto iso = [&](const char* text) {
    auto position = parse_time_position(text, now);
    return position ? (position->is_end ? "end" : position->iso()) : "no";
  };
  CHECK(iso("now") == "end");
  CHECK(iso("latest") == "end");
  CHECK(iso("beginning") == "1970-01-01T00:00:00.000000Z");
  CHECK(iso("5m ago") == "2026-07-30T10:57:44.512873Z");
  CHECK(iso("2026-07-30") == "2026-07-30T00:00:00.000000Z");
  CHECK(iso("2026-07-30T13:02:44.5+02:00") == "2026-07-30T11:02:44.500000Z");
  CHECK(iso("2026-07-30 11:02Z") == "2026-07-30T11:02:00.000000Z");
  CHECK(iso("2026-07-30 13:02:44.5+02") == "2026-07-30T11:02:44.500000Z");
  CHECK(iso("20260730") == "2026-07-30T00:00:00.000000Z");
  CHECK(iso("20260730T110244Z") == "2026-07-30T11:02:44.000000Z");
  CHECK(iso("20261301") == "no");
  CHECK(iso("1785409364") == "2026-07-30T11:02:44.000000Z");
  for (auto invalid : {"", "soon", "2026-07-30T11:02:44", "2026-13-01", "x ago",
                       "1785409364512", "-5", "2026-07-30T25:00Z"}) {
    INFO(invalid);
    CHECK(iso(invalid) == "no");
  }
}

} // namespace arguments_test
