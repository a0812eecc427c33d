#include "config/settings.hpp"

#include "tests/support/source_dir.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <fstream>

namespace settings_test {

using namespace queen;
using config::read_settings;

namespace {

std::string refusal(const config::environment& given) {
  auto got = read_settings(given);
  if (got)
    return "taken";
  CHECK(got.reason().code == errc::bad_setting);
  return got.reason().detail;
}

bool says(const std::string& text, const char* part) {
  return text.find(part) != std::string::npos;
}

std::string file(const char* name) {
  std::ifstream in{queen::test::source_dir() + "/docs/" + name};
  return {std::istreambuf_iterator<char>{in}, {}};
}

} // namespace

TEST_CASE("without variables a node has the documented defaults") {
  auto got = read_settings({});
  REQUIRE(got);
  CHECK(got->port == 6632);
  CHECK(got->bind_address == "127.0.0.1");
  CHECK(got->directory == "./data");
  CHECK(got->raft_groups == 1);
  CHECK(got->max_body_bytes == 67108864);
  CHECK(got->entry_max_bytes == 100663296);
  CHECK(got->stmt_timeout_ms == 30000);
  CHECK(got->disk_high_percent == 85);
  CHECK(got->admit_max_mb == 128);
  CHECK(got->kv_max_value_bytes == 65536);
  CHECK(got->timers_max_horizon_s == 90 * 86400);
  CHECK(got->timers_max_payload_bytes == 1 << 20);
  CHECK(got->idle_unload_s == 600);
  CHECK_FALSE(got->tenancy_header);
  CHECK(got->store_verify);
}

TEST_CASE("a value that does not parse or is out of range names its variable") {
  for (auto value : {"", "x", "-1", "65536", "1.5", "6632 ", "0x10",
                     "99999999999999999999"}) {
    auto why = refusal({{"PORT", value}});
    INFO(value << ": " << why);
    CHECK(says(why, "PORT="));
    CHECK(says(why, "an integer from 0 to 65535"));
  }
  CHECK(says(refusal({{"QUEEN_RAFT_GROUPS", "65"}}), "from 1 to 64"));
  CHECK(says(refusal({{"QUEEN_TENANCY_HEADER", "yes"}}), "true or false"));
  CHECK(says(refusal({{"LOG_LEVEL", "loud"}}),
             "LOG_LEVEL=loud: must be one of trace, debug, info"));
  CHECK(says(refusal({{"DEFAULT_SUBSCRIPTION_MODE", "new"}}), "remove it"));
  CHECK(says(refusal({{"DEFAULT_RETRY_DELAY_MS", "0"}}), "set it to 1000"));
  CHECK(says(refusal({{"QUEEN_RAFT_DIR", ""}}), "a path"));
  CHECK(refusal({{"PORT", "1"}, {"QUEEN_RAFT_GROUPS", "64"}}) == "taken");
}

TEST_CASE("the tenancy header needs the assertion that a proxy sets it") {
  CHECK(says(refusal({{"QUEEN_TENANCY_HEADER", "true"}}),
             "QUEEN_KV_TRUSTED_PROXY"));
  CHECK(refusal({{"QUEEN_TENANCY_HEADER", "true"},
                 {"QUEEN_KV_TRUSTED_PROXY", "true"}}) == "taken");
}

TEST_CASE("what would be less safe than asked for stops the boot") {
  CHECK(says(refusal({{"JWT_ENABLED", "something"}}), "JWT_ENABLED"));
  for (auto name : {"QUEEN_TLS_CERT", "QUEEN_TLS_KEY"})
    CHECK(says(refusal({{name, "/a.pem"}}), "must be set together"));
}

TEST_CASE("a wrong value is refused, even if its feature is off") {
  for (const auto* name : {"JWT_ALGORITHM", "QUEEN_IDEMPOTENCY_WINDOW_S"})
    CHECK(says(refusal({{name, "HS1"}}), name));
}

TEST_CASE("a format hold is refused with what replaces it") {
  for (const auto* level : {"0", "9", "10"})
    CHECK(says(refusal({{"QUEEN_FORMAT_HOLD", level}}),
               "queenctl cluster format 11"));
}

TEST_CASE("time is moved by hand only where nobody else can reach it") {
  config::environment alone{{"QUEEN_CLOCK", "manual"}};
  CHECK(refusal(alone) == "taken");
  for (auto [name, value] :
       {std::pair{"QUEEN_BIND_ADDR", "0.0.0.0"},
        {"QUEEN_RAFT_JOIN", "true"},
        {"QUEEN_RAFT_PEERS", "1=127.0.0.1:1/127.0.0.1:2"}}) {
    auto others = alone;
    others[name] = value;
    CHECK(says(refusal(others), "QUEEN_CLOCK=manual"));
  }
}

TEST_CASE("a name that nothing knows is a warning with the nearest one") {
  auto got = read_settings({{"QUEEN_MAX_BODY_BYTE", "1"}, {"HOME", "/root"}});
  REQUIRE(got);
  REQUIRE(got->warnings.size() == 1);
  CHECK(says(got->warnings[0], "QUEEN_MAX_BODY_BYTE "));
  CHECK(says(got->warnings[0], "QUEEN_MAX_BODY_BYTES"));
}

TEST_CASE("the variables of clients are no misspelled settings") {
  for (auto name : {"QUEEN_URL", "QUEEN_SERVER", "QUEEN_TOKEN", "QUEEN_CONFIG"})
    CHECK(read_settings({{name, "x"}})->warnings.empty());
}

TEST_CASE("a short token secret is a warning") {
  auto warnings = [](size_t bytes) {
    return read_settings({{"JWT_SECRET", std::string(bytes, 's')}})->warnings;
  };
  CHECK(says(warnings(31).at(0), "JWT_SECRET is shorter"));
  CHECK(warnings(32).empty());
}

TEST_CASE("an address that others reach needs tokens or an explicit setting") {
  CHECK(refusal({{"QUEEN_BIND_ADDR", "::1"}}) == "taken");
  for (const auto* address : {"0.0.0.0", "::", "192.0.2.1"}) {
    CHECK(
      says(refusal({{"QUEEN_BIND_ADDR", address}}), "QUEEN_ALLOW_ANONYMOUS"));
    for (const auto* name : {"QUEEN_ALLOW_ANONYMOUS", "JWT_SECRET"})
      CHECK(refusal({{"QUEEN_BIND_ADDR", address}, {name, "true"}}) == "taken");
  }
}

TEST_CASE("the effective settings are what was read") {
  auto lines = config::effective(*read_settings({{"PORT", "7000"}}));
  CHECK(std::count(lines.begin(), lines.end(), "PORT=7000") == 1);
  CHECK(std::count(lines.begin(), lines.end(), "QUEEN_RAFT_GROUPS=1") == 1);
}

TEST_CASE("a secret is read, and shown to nobody") {
  auto got = read_settings({{"QUEEN_RAFT_TOKEN", "hush hush"}});
  REQUIRE(got);
  CHECK(got->raft_token == "hush hush");
  auto shows = [](const config::settings& s, const char* line) {
    auto lines = config::effective(s);
    for (auto& each : lines)
      CHECK_FALSE(says(each, "hush"));
    return std::count(lines.begin(), lines.end(), line) == 1;
  };
  CHECK(shows(*got, "QUEEN_RAFT_TOKEN=***"));
  CHECK(shows({}, "QUEEN_RAFT_TOKEN="));
}

TEST_CASE("docs/ has what queen_docs writes") {
  CHECK(file("configuration.md") == config::settings_page());
  CHECK(file("errors.md") == errors_page());
}

TEST_CASE("values as editors and tools leave them are told byte by byte") {
  CHECK(refusal({{"PORT", "\"6632\""}}) ==
        "PORT=\"6632\": must be an integer from 0 to 65535 (remove the quotes: "
        "--env-file keeps them)");
  CHECK(says(refusal({{"PORT", "6632\r"}}), "PORT=6632\\r: must be"));
  CHECK(says(refusal({{"QUEEN_MEMORY_MB", "512MB"}}), "(without a unit)"));
  CHECK(says(refusal({{"QUEEN_RAFT_PEERS", "\"1=a:1/a:2\""}}),
             "must be <id>=<host>:<raft port>/<host>:<http port>,... (remove "
             "the quotes"));
  CHECK(says(refusal({{"QUEEN_RAFT_LISTEN", "a:1\r"}}), "=a:1\\r: must be"));
  // The second is made of the digits of an IPv6 address.
  for (auto name : {"localhost", "cafe", "127.1.1.300", ""})
    CHECK(refusal({{"QUEEN_BIND_ADDR", name}}) ==
          std::string{"QUEEN_BIND_ADDR="} + name +
            ": must be an IP address of this machine, like 127.0.0.1, or "
            "0.0.0.0 for all");
  for (auto odd : {"\"/data\"", "/data\r", "~/data", "/data "})
    CHECK(says(read_settings({{"QUEEN_RAFT_DIR", odd}})->odd_directory,
               "QUEEN_RAFT_DIR="));
  CHECK(read_settings({{"QUEEN_RAFT_DIR", "/data"}})->odd_directory.empty());
  CHECK(says(read_settings({{"QUEEN_RAFT_TLS_KEY", "~/key.pem"}})->warnings[0],
             "QUEEN_RAFT_TLS_KEY=~/key.pem: suspicious value"));
  // Any text may be a secret, and no log shows it.
  auto got = read_settings({{"QUEEN_RAFT_TOKEN", "'hush'"}});
  REQUIRE(got->warnings.size() == 1);
  CHECK_FALSE(says(got->warnings[0], "hush"));
}

TEST_CASE("arguments are answered with what to do instead") {
  CHECK(
    config::respond_to_arguments({"--version"}).text.starts_with("queend "));
  CHECK(config::respond_to_arguments({"--help"}).status == 0);
  for (auto& words : std::vector<std::vector<std::string>>{{"--port", "7000"},
                                                           {"--port=7000"}}) {
    auto said = config::respond_to_arguments(words);
    CHECK(says(said.text, "PORT=7000 queend"));
    CHECK(said.status == 2);
  }
  CHECK(says(config::respond_to_arguments({"--raft-dir=/x"}).text,
             "QUEEN_RAFT_DIR=/x"));
  CHECK(says(config::respond_to_arguments({"--frob"}).text, "--help"));
}

} // namespace settings_test
