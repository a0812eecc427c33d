// What whoever is on call asks first, of real nodes: what changed, by whom, and
// what is wrong.

#include "tests/support/cluster.hpp"
#include "tests/support/tokens.hpp"

#include <catch2/catch.hpp>

#include <algorithm>

using namespace queen::test;

namespace {

constexpr const char* secret = "a secret of the tests";

/// Texts of the events that a node lists, the newest first.
std::vector<std::string> events_of(client& from, const std::string& query) {
  auto told = from.get("/api/v1/events" + query);
  std::vector<std::string> out;
  if (told.status != 200)
    return out;
  auto json = told.json();
  for (auto& one : json["events"].GetArray())
    out.emplace_back(one["text"].GetString());
  return out;
}

bool has(const std::vector<std::string>& all, const std::string& text) {
  return std::any_of(all.begin(), all.end(), [&](auto& one) {
    return one.find(text) != std::string::npos;
  });
}

/// The rules that have found something, the worst first.
std::string needs_of(client& from, size_t& missing) {
  auto told = from.get("/api/v1/needs");
  if (told.status != 200)
    return "none";
  auto json = told.json();
  missing = json["nodesMissing"].Size();
  std::string out;
  for (auto& one : json["needs"].GetArray())
    out += std::string{one["rule"].GetString()} + " ";
  return out;
}

} // namespace

TEST_CASE("three nodes tell who started, who leads and who is lost") {
  cluster nodes{3};
  auto leader = nodes.wait_for_leader();
  auto ask = nodes.node(leader).connect();
  CHECK(eventually([&] {
    auto booted = events_of(ask, "?kind=booted");
    return has(booted, "node 1 started") && has(booted, "node 2 started") &&
           has(booted, "node 3 started");
  }));
  auto leads = "node " + std::to_string(leader) + " leads raft group 0";
  CHECK(
    eventually([&] { return has(events_of(ask, "?kind=elected"), leads); }));
  size_t missing = 0;
  CHECK(eventually([&] { return needs_of(ask, missing).empty(); }));

  auto lost = leader % 3 + 1;
  nodes.node(lost).kill();
  CHECK(eventually(
    [&] { return needs_of(ask, missing) == "one-fault " && missing == 1; }));
}

TEST_CASE("events outlive the node, and it tells that it started again") {
  broker node;
  auto before = node.connect();
  REQUIRE(before.post("/api/v1/configure", R"({"queue":"q"})").status == 200);
  node.kill();
  node.start();
  auto after = node.connect();
  CHECK(events_of(after, "?queue=q") ==
        std::vector<std::string>{"created with leaseTime 300"});
  CHECK(
    eventually([&] { return events_of(after, "?kind=booted").size() == 2; }));
}

TEST_CASE("an event names the subject of the token, a lease its worker's") {
  // As after an upgrade: a new node would start at the newest level.
  broker node{{{"QUEEN_FORMAT_HOLD", "1"}}};
  node.terminate();
  node.change({{"JWT_ENABLED", "true"}, {"JWT_SECRET", secret}});
  node.start();
  auto ask = node.connect();
  auto header = "Authorization: Bearer " +
                signer{secret}.sign(R"({"sub":"ci","role":"admin"})") + "\r\n";
  auto call = [&](auto method, auto path, auto body) {
    return ask.call(method, path, body, header);
  };
  REQUIRE(call("POST", "/api/v1/configure", R"({"queue":"q"})").status == 200);
  auto told = call("GET", "/api/v1/events?queue=q", "").json();
  CHECK(std::string{"ci"} == told["events"][0]["who"].GetString());

  auto worker = [&] {
    REQUIRE(
      call("POST", "/api/v1/push", R"({"items":[{"queue":"q","payload":1}]})")
        .status == 201);
    REQUIRE(call("GET",
                 "/api/v1/pop/queue/q?consumerGroup=g&leaseSeconds=60"
                 "&subscriptionMode=all",
                 "")
              .status == 200);
    auto group = call("GET", "/api/v1/consumer-groups/g", "").json();
    auto& at = group["q"]["partitions"][0]["worker"];
    auto out = at.IsNull() ? std::string{"none"} : at.GetString();
    REQUIRE(call("DELETE", "/api/v1/consumer-groups/g/queues/q", "").status ==
            200);
    return out;
  };
  // No format level rises for a token alone.
  CHECK(worker() == "none");
  auto level = [&] {
    return ask.get("/health").json()["raft"]["clusterVersion"].GetInt();
  };
  CHECK(level() < 5);
  REQUIRE(call("POST", "/api/v1/admin/format", R"({"level":5})").status == 200);
  CHECK(worker() == "ci");
}

TEST_CASE("no request can name the tenant under which events are kept") {
  broker node{
    {{"QUEEN_TENANCY_HEADER", "true"}, {"QUEEN_KV_TRUSTED_PROXY", "true"}}};
  auto refused = node.connect().call(
    "GET", "/api/v1/resources/queues", "",
    "x-queen-tenant: 6576656e-7473-0000-0000-000000000000\r\n");
  CHECK(refused.status == 400);
}

TEST_CASE("long lists are packed for whom takes gzip") {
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
    auto packed = api.call("GET", path, {}, "Accept-Encoding: gzip\r\n");
    REQUIRE(packed.status == 200);
    CHECK(packed.headers["content-encoding"] == "gzip");
    CHECK(packed.body.size() < plain.body.size() / 2);
  }
}
