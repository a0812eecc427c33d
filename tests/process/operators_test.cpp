// What an on-call operator asks of running nodes: what changed, who changed it,
// and what is wrong.

#include "tests/support/cluster.hpp"
#include "tests/support/tokens.hpp"

#include <catch2/catch.hpp>

#include <algorithm>

namespace operators_test {

using namespace queen::test;

namespace {

constexpr const char* secret = "a secret of the tests";

/// The texts of a node's events, newest first.
std::vector<std::string> events_of(client& api, const std::string& query) {
  auto response = api.get("/api/v1/events" + query);
  std::vector<std::string> out;
  if (response.status != 200)
    return out;
  auto json = response.json();
  for (auto& entry : json["events"].GetArray())
    out.emplace_back(entry["text"].GetString());
  return out;
}

bool has(const std::vector<std::string>& texts, const std::string& text) {
  return std::any_of(texts.begin(), texts.end(), [&](auto& entry) {
    return entry.find(text) != std::string::npos;
  });
}

/// The rules that have findings, most severe first.
std::string findings_of(client& api, size_t& missing) {
  auto response = api.get("/api/v1/needs");
  if (response.status != 200)
    return "none";
  auto json = response.json();
  missing = json["nodesMissing"].Size();
  std::string out;
  for (auto& entry : json["needs"].GetArray())
    out += std::string{entry["rule"].GetString()} + " ";
  return out;
}

} // namespace

TEST_CASE(
  "events and findings report node starts, the leader and a lost node") {
  cluster nodes{3};
  auto leader = nodes.wait_for_leader();
  auto api = nodes.node(leader).connect();
  CHECK(eventually([&] {
    auto booted = events_of(api, "?kind=booted");
    return has(booted, "node 1 started") && has(booted, "node 2 started") &&
           has(booted, "node 3 started");
  }));
  auto leads = "node " + std::to_string(leader) + " leads Raft group 0";
  CHECK(
    eventually([&] { return has(events_of(api, "?kind=elected"), leads); }));
  size_t missing = 0;
  CHECK(eventually([&] { return findings_of(api, missing).empty(); }));

  auto lost = leader % 3 + 1;
  nodes.node(lost).kill();
  CHECK(eventually(
    [&] { return findings_of(api, missing) == "one-fault " && missing == 1; }));
}

TEST_CASE("events survive a restart, and the restart is recorded") {
  broker node;
  auto before = node.connect();
  REQUIRE(before.post("/api/v1/configure", R"({"queue":"q"})").status == 200);
  REQUIRE(
    eventually([&] { return !events_of(before, "?kind=booted").empty(); }));
  node.kill();
  node.start();
  auto after = node.connect();
  CHECK(events_of(after, "?queue=q") ==
        std::vector<std::string>{"created with leaseTime 300"});
  CHECK(
    eventually([&] { return events_of(after, "?kind=booted").size() == 2; }));
}

TEST_CASE("events and leases record the subject of the token") {
  broker node{{{"JWT_ENABLED", "true"}, {"JWT_SECRET", secret}}};
  auto api = node.connect();
  auto header = "Authorization: Bearer " +
                signer{secret}.sign(R"({"sub":"ci","role":"admin"})") + "\r\n";
  auto call = [&](auto method, auto path, auto body) {
    return api.call(method, path, body, header);
  };
  REQUIRE(call("POST", "/api/v1/configure", R"({"queue":"q"})").status == 200);
  auto response = call("GET", "/api/v1/events?queue=q", "").json();
  CHECK(std::string{"ci"} == response["events"][0]["who"].GetString());

  REQUIRE(
    call("POST", "/api/v1/push", R"({"items":[{"queue":"q","payload":1}]})")
      .status == 201);
  REQUIRE(call("GET",
               "/api/v1/pop/queue/q?consumerGroup=g&leaseSeconds=60"
               "&subscriptionMode=all",
               "")
            .status == 200);
  const auto group = call("GET", "/api/v1/consumer-groups/g", "").json();
  CHECK(group["q"]["partitions"][0]["worker"] == "ci");
}

TEST_CASE("no request can name the tenant under which events are kept") {
  broker node{
    {{"QUEEN_TENANCY_HEADER", "true"}, {"QUEEN_KV_TRUSTED_PROXY", "true"}}};
  auto rejected = node.connect().call(
    "GET", "/api/v1/resources/queues", "",
    "x-queen-tenant: 6576656e-7473-0000-0000-000000000000\r\n");
  CHECK(rejected.status == 400);
}

TEST_CASE("long lists are compressed for clients that accept gzip") {
  broker node;
  auto api = node.connect();
  for (auto queue : {"a", "b", "c"})
    REQUIRE(api
              .post("/api/v1/push", std::string{R"({"items":[{"queue":")"} +
                                      queue + R"(","payload":1}]})")
              .status == 201);
  const std::string list = "/api/v1/resources/queues";
  auto plain = api.get(list);
  CHECK_FALSE(plain.headers.contains("content-encoding"));
  for (auto path : {list, list + "?stats=cached", list + "?sort=pending"}) {
    auto compressed = api.call("GET", path, {}, "Accept-Encoding: gzip\r\n");
    REQUIRE(compressed.status == 200);
    CHECK(compressed.headers["content-encoding"] == "gzip");
    CHECK(compressed.body.size() < plain.body.size() / 2);
  }
}

} // namespace operators_test
