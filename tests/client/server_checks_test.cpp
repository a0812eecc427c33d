#include "net/ctl/server_checks.hpp"

#include <catch2/catch.hpp>

#include <algorithm>

namespace server_checks_test {

using namespace queen::ctl;
using queen::client::read_json;
using severity = check_result::severity;

namespace {

node_facts healthy_facts() {
  node_facts out;
  out.loopback = true;
  out.clock_skew_s = 0;
  out.health =
    read_json(R"({"status":"healthy","version":"0.4.0","clock":"system",
    "raft":{"storageReady":true,"apply":{"failure":null}}})");
  out.members = read_json(R"({"members":[
    {"nodeId":1,"hostname":"a","role":"voter","reachable":true,"version":"0.4.0",
     "lagEntries":null,"host":{"disk":{"usedPct":40,"highPct":85}}},
    {"nodeId":2,"hostname":"b","role":"voter","reachable":true,"version":"0.4.0",
     "lagEntries":3,"host":{"disk":{"usedPct":40,"highPct":85}}},
    {"nodeId":3,"hostname":"c","role":"voter","reachable":true,"version":"0.4.0",
     "lagEntries":3,"host":{"disk":{"usedPct":40,"highPct":85}}}]})");
  out.alerts = read_json(R"({"needs":[]})");
  return out;
}

bool has(const std::vector<check_result>& results, severity level,
         const std::string& text) {
  return std::any_of(results.begin(), results.end(), [&](auto& result) {
    return result.level == level &&
           (result.subject + ": " + result.message).find(text) != text.npos;
  });
}

} // namespace

TEST_CASE("a healthy cluster passes every check") {
  for (auto& result : check_node(healthy_facts())) {
    INFO(result.message);
    CHECK(result.level == severity::ok);
  }
}

TEST_CASE("each problem is detected, and every error has a suggested fix") {
  auto facts = healthy_facts();
  auto set_member_field = [&](const char* pointer,
                              queen::client::json_value value) {
    auto& second = (*facts.members)["members"][1];
    queen::client::set(second, pointer, std::move(value),
                       facts.members->GetAllocator());
  };
  SECTION("an unreachable node") {
    facts.connection_error = "Connection refused";
    CHECK(has(check_node(facts), severity::error, "refused"));
  }
  SECTION("a full disk") {
    facts.health =
      read_json(R"({"status":"healthy","raft":{"storageReady":false}})");
    CHECK(has(check_node(facts), severity::error, "disk"));
  }
  SECTION("a nearly full disk") {
    set_member_field(
      "host",
      queen::client::copy(*read_json(R"({"disk":{"usedPct":80,"highPct":85}})"),
                          facts.members->GetAllocator()));
    CHECK(has(check_node(facts), severity::warning, "b: 80% used"));
  }
  SECTION("an unreachable member") {
    set_member_field("reachable", queen::client::json_value{false});
    CHECK(has(check_node(facts), severity::error, "b is unreachable"));
    CHECK(has(check_node(facts), severity::error, "2 of 3 voters"));
  }
  SECTION("mixed versions") {
    set_member_field("version", queen::client::json_value{"0.3.0"});
    CHECK(has(check_node(facts), severity::warning, "0.3.0, 0.4.0"));
  }
  SECTION("clock skew") {
    facts.clock_skew_s = -30;
    CHECK(has(check_node(facts), severity::error, "30 s behind"));
  }
  SECTION("a public address without authentication or TLS") {
    facts.loopback = false;
    facts.identity = read_json(R"({"user":"standalone"})");
    CHECK(
      has(check_node(facts), severity::warning, "read and write everything"));
    CHECK(has(check_node(facts), severity::warning, "unencrypted"));
  }
  for (auto& result : check_node(facts))
    if (result.level == severity::error)
      CHECK_FALSE(result.suggestion.empty());
}

TEST_CASE("a settings file is validated offline") {
  CHECK(has(check_settings("PORT=many\n"), severity::error, "PORT"));
  CHECK(has(check_settings("# a comment\nQUEEN_BIND_ADDR=127.0.0.1\n"
                           "QUEEN_MEMRY_MB=\"300\"\n"),
            severity::warning, "QUEEN_MEMORY_MB"));
}

} // namespace server_checks_test
