// What a queue's options promise about age, on a real node that has the
// partition loaded, and after a crash (docs/design/storage.md).

#include "tests/support/broker.hpp"

#include <catch2/catch.hpp>

#include <chrono>
#include <thread>

namespace retention_test {

using namespace queen::test;

namespace {

struct log_view {
  uint64_t start = 0, next = 0;
};

log_view view_of(client& api, const std::string& queue) {
  auto got =
    api
      .post("/api/v1/fetch", R"({"entries":[{"queue":")" + queue +
                               R"(","partition":"Default","offset":0}]})")
      .json();
  auto& entry = got["entries"][0];
  return {entry["logStartOffset"].GetUint64(),
          entry["highWatermark"].GetUint64()};
}

bool begins_at(client& api, const std::string& queue, uint64_t offset) {
  for (int i = 0; i < 1000 && view_of(api, queue).start < offset; ++i)
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  return view_of(api, queue).start == offset;
}

void configure(client& api, const std::string& queue,
               const std::string& options) {
  REQUIRE(api
            .post("/api/v1/configure",
                  R"({"queue":")" + queue + R"(","options":)" + options + "}")
            .status == 200);
}

api_response push(client& api, const std::string& queue,
                  const std::string& id) {
  return api.post("/api/v1/push", R"({"items":[{"queue":")" + queue +
                                    R"(","transactionId":")" + id +
                                    R"(","payload":{"of":")" + id + R"("}}]})");
}

// An ack of what was popped, with a status.
api_response ack(client& api, const rapidjson::Document& popped,
                 const std::string& status) {
  return api.post("/api/v1/ack",
                  std::string{R"({"transactionId":")"} +
                    popped["messages"][0]["transactionId"].GetString() +
                    R"(","partitionId":")" + popped["partitionId"].GetString() +
                    R"(","leaseId":")" + popped["leaseId"].GetString() +
                    R"(","status":")" + status + R"("})");
}

} // namespace

TEST_CASE("what is over its age is not delivered, and its id still known") {
  broker node{{{"QUEEN_RETENTION_INTERVAL_MS", "50"}}};
  auto api = node.connect();
  configure(api, "q", R"({"retentionEnabled":true,"retentionSeconds":3})");
  push(api, "q", "a");
  push(api, "q", "b");
  CHECK(begins_at(api, "q", 2));
  CHECK(api.get("/api/v1/pop/queue/q").status == 204);
  CHECK(push(api, "q", "a").json()[0]["status"] == "duplicate");
  push(api, "q", "c");
  auto popped = api.get("/api/v1/pop/queue/q?autoAck=true").json();
  CHECK(popped["messages"][0]["offset"].GetInt() == 2);
  CHECK(popped["messages"].Size() == 1);
  node.kill();
  node.start();
  auto again = node.connect();
  CHECK(view_of(again, "q").start >= 2);
  CHECK(push(again, "q", "b").json()[0]["status"] == "duplicate");
  CHECK(begins_at(again, "q", 3));
}

TEST_CASE("completed messages go, and others stay for whoever is late") {
  broker node{{{"QUEEN_RETENTION_INTERVAL_MS", "50"}}};
  auto api = node.connect();
  configure(api, "q",
            R"({"retentionEnabled":true,"completedRetentionSeconds":1})");
  push(api, "q", "a");
  push(api, "q", "b");
  auto popped = api.get("/api/v1/pop/queue/q?batch=1").json();
  ack(api, popped, "completed");
  CHECK(begins_at(api, "q", 1));
  CHECK(view_of(api, "q").next == 2);
  popped = api.get("/api/v1/pop/queue/q").json();
  CHECK(popped["messages"][0]["transactionId"] == "b");
}

TEST_CASE("a dead letter has its payload though retention was faster") {
  broker node{{{"QUEEN_RETENTION_INTERVAL_MS", "50"}}};
  auto api = node.connect();
  configure(api, "q", R"({"maxWaitTimeSeconds":3})");
  push(api, "q", "a");
  auto popped = api.get("/api/v1/pop/queue/q").json();
  CHECK(begins_at(api, "q", 1));
  CHECK(ack(api, popped, "dlq").json()[0]["dlq"].GetBool());
  auto letters = api.get("/api/v1/dlq?queue=q").json();
  CHECK(letters["messages"][0]["data"]["of"] == "a");
}

} // namespace retention_test
