// Binary bodies over HTTP: pushed, popped and committed like any other.

#include "tests/support/binary_body.hpp"
#include "tests/support/broker.hpp"

#include <catch2/catch.hpp>

namespace binary_test {

using namespace queen::test;

namespace {

std::string push_of(uint8_t flags, const std::string& group) {
  return body_writer{}
    .raw("QPB1")
    .number(flags)
    .number(uint32_t{1})
    .raw(group)
    .str();
}

} // namespace

TEST_CASE("binary bodies are pushed, popped and committed") {
  broker node;
  auto api = node.connect();
  auto group =
    compressed_group("q", "p", {{"a", "1"}, {"b", R"({"x":2})", {}, 2}});
  auto pushed = api.post("/api/v1/push", push_of(8, group));
  REQUIRE(pushed.status == 201);
  CHECK(pushed.json()[1]["transactionId"] == "b");
  CHECK(pushed.json()[1]["offset"].GetInt() == 1);
  // The same push, asking for counts only.
  auto repeated = api.post("/api/v1/push", push_of(8 | 2, group));
  CHECK(repeated.body == R"({"count":2,"queued":0,"duplicate":2,"error":0})");

  auto popped = api.get("/api/v1/pop/queue/q?frames=true");
  REQUIRE(popped.status == 200);
  CHECK(popped.headers["content-type"] == "application/x-queen-pop");
  CHECK(payloads_in(popped.body) ==
        std::vector<std::string>{"1", R"({"x":2})"});
  CHECK(api.get("/api/v1/pop/queue/q?frames=true").status == 204);

  std::string id = api.get("/api/v1/messages?queue=q")
                     .json()["messages"][0]["partitionId"]
                     .GetString();
  auto step = [&](uint8_t flags, const std::string& acked,
                  const char* message) {
    auto head =
      R"({"operations":[{"type":"ack","transactionId":")" + acked +
      R"(","partitionId":")" + id +
      R"("}],"kv":[{"op":"put","ns":"n","key":"k","value":1,"forever":true}]})";
    return api.post("/api/v1/transaction",
                    body_writer{}
                      .raw("QTB1")
                      .number(flags)
                      .text<uint32_t>(head)
                      .number(uint32_t{1})
                      .raw(compressed_group("next", "p", {{message, "3"}}))
                      .str());
  };
  auto detailed = step(0, "a", "n1").json();
  REQUIRE(detailed["success"].IsTrue());
  CHECK(detailed["results"].Size() == 3);
  CHECK(detailed["results"][1]["transactionId"] == "n1");
  auto counted = step(2, "b", "n2").json();
  CHECK(counted["pushed"].GetInt() == 1);
  CHECK(counted["acked"].GetInt() == 1);
  CHECK(counted["results"].Size() == 1);
  auto aborted = step(2, "b", "n2").json();
  CHECK(aborted["reason"] == "duplicate");
}

TEST_CASE("a pop falls back to JSON when frames cannot carry all fields") {
  broker node;
  auto api = node.connect();
  api.post("/api/v1/push",
           push_of(8, compressed_group("h", "p", {{"a", "1", {{"t", "x"}}}})));
  auto popped = api.get("/api/v1/pop/queue/h?frames=true");
  REQUIRE(popped.status == 200);
  CHECK(popped.json()["messages"][0]["headers"]["t"] == "x");
}

TEST_CASE("malformed binary bodies write nothing") {
  broker node;
  auto api = node.connect();
  for (auto& body :
       {std::string{"QPB1"}, std::string{"QPB1\x40"}, push_of(8, "x")}) {
    auto response = api.post("/api/v1/push", body);
    CHECK(response.status == 400);
    CHECK(response.json()["code"] == "bad_body");
  }
  auto response = api.post("/api/v1/transaction", "QTB1\x01");
  CHECK(response.status == 400);
  CHECK(response.json()["success"].IsFalse());
  CHECK(response.json()["results"].Size() == 0);
  CHECK(api.get("/api/v1/resources/queues").json()["queues"].Size() == 0);
}

} // namespace binary_test
