// The pipeline graph and the workers of a running cluster.

#include "tests/support/cluster.hpp"

#include <catch2/catch.hpp>

#include <fmt/format.h>

namespace topology_test {

using namespace queen::test;

namespace {

void push_order(client& api) {
  REQUIRE(
    api.post("/api/v1/push", R"({"items":[{"queue":"orders","payload":1}]})")
      .status == 201);
}

/// Consumes one order, and commits an invoice and a reminder for it.
void bill_order(client& api, const std::string& headers) {
  auto batch = api
                 .call("GET",
                       "/api/v1/pop/queue/orders?consumerGroup=billing"
                       "&subscriptionMode=all&batch=1&wait=true",
                       "", headers)
                 .json();
  auto& message = batch["messages"][0];
  auto body = fmt::format(
    R"({{"operations":[{{"type":"ack","transactionId":"{0}","partitionId":"{1}",)"
    R"("leaseId":"{2}","consumerGroup":"billing"}},)"
    R"({{"type":"push","items":[{{"queue":"invoices","payload":1}}]}}],)"
    R"("timers":[{{"op":"schedule","queue":"reminders","timerKey":"{0}",)"
    R"("delayMs":1,"payload":1}}]}})",
    message["transactionId"].GetString(), message["partitionId"].GetString(),
    message["leaseId"].GetString());
  REQUIRE(api.post("/api/v1/transaction", body).json()["success"].GetBool());
}

std::string edges_of(client& api) {
  auto graph = api.get("/api/v1/topology").json();
  std::string out;
  for (auto& edge : graph["edges"].GetArray())
    out += fmt::format("{} {} {} {} {};", edge["from"].GetString(),
                       edge["group"].GetString(), edge["kind"].GetString(),
                       edge["to"].GetString(), edge["messages"].GetInt());
  return out;
}

int sum_of(client& api, const std::string& path, const char* field) {
  auto history = api.get(path).json();
  int sum = 0;
  for (auto& bucket : history["series"].GetArray())
    sum += bucket[field].IsNull() ? 0 : bucket[field].GetInt();
  return sum;
}

} // namespace

TEST_CASE("topology, workers and commits are gathered from all nodes") {
  cluster nodes{3};
  nodes.wait_for_leader();
  for (int id = 1; id <= 3; ++id) {
    auto api = nodes.node(id).connect();
    push_order(api);
    bill_order(api,
               id < 3 ? "Queen-Worker: billing-1\r\nQueen-Level: 11\r\n" : "");
  }
  auto api = nodes.node(2).connect();
  CHECK(eventually([&] {
    return edges_of(api) ==
           "orders billing push invoices 3;orders billing timer reminders 3;";
  }));
  CHECK(api.get("/api/v1/topology").json()["bottleneck"].IsNull());

  auto listed = api.get("/api/v1/workers?group=billing").json();
  REQUIRE(listed["total"].GetInt() == 2);
  CHECK(listed["workers"][0]["name"].IsNull());
  CHECK(listed["workers"][0]["address"].GetString() ==
        std::string{"127.0.0.1"});
  CHECK(listed["workers"][1]["name"].GetString() == std::string{"billing-1"});
  CHECK(listed["workers"][1]["acked"].GetInt() == 2);

  CHECK(sum_of(api, "/api/v1/analytics/commit-latency", "commits") == 6);
  CHECK(eventually([&] {
    return sum_of(api, "/api/v1/analytics/queue-ops?queue=reminders",
                  "pushMessages") == 3;
  }));
}

TEST_CASE("a stage that stops becomes the bottleneck") {
  broker node{{{"QUEEN_CLOCK", "manual"}}};
  auto api = node.connect();
  push_order(api);
  bill_order(api, "");
  push_order(api);
  CHECK(api.get("/api/v1/topology").json()["bottleneck"].IsNull());
  REQUIRE(api.post("/api/v1/admin/clock", R"({"advanceMs":5000})").status ==
          200);
  CHECK(eventually([&] {
    auto graph = api.get("/api/v1/topology").json();
    auto& worst = graph["bottleneck"];
    return !worst.IsNull() &&
           worst["group"].GetString() == std::string{"billing"};
  }));
}

} // namespace topology_test
