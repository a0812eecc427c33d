// Payloads of encrypted queues never reach the disk in plain text, and a node
// without the key refuses to start.

#include "tests/support/broker.hpp"

#include "tests/support/file_contents.hpp"

#include <catch2/catch.hpp>

#include <filesystem>
#include <fstream>
#include <iterator>

namespace encryption_test {

using namespace queen::test;

namespace {

constexpr const char* secret = "4111-1111-1111-1111";
constexpr const char* variable = "QUEEN_ENCRYPTION_KEY";

size_t files_with(const std::string& directory, const std::string& text) {
  size_t out = 0;
  for (auto& entry : std::filesystem::recursive_directory_iterator{directory}) {
    if (!entry.is_regular_file())
      continue;
    out += file_contents(entry.path()).find(text) != std::string::npos;
  }
  return out;
}

} // namespace

TEST_CASE("payloads of an encrypted queue are stored only as ciphertext") {
  broker node{{{variable, std::string(64, 'a')}}};
  {
    auto api = node.connect();
    auto payload = std::string{R"({"card":")"} + secret + R"("})";
    api.post("/api/v1/configure",
             R"({"queue":"q","options":{"encryptionEnabled":true}})");
    api.post("/api/v1/push",
             R"({"items":[{"queue":"q","transactionId":"a","payload":)" +
               payload + "}]}");
    api.post(
      "/api/v1/timers",
      R"({"operations":[{"op":"schedule","queue":"q","timerKey":"k","delayMs":600000,"payload":)" +
        payload + "}]}");
    auto popped = api.get("/api/v1/pop/queue/q").json();
    std::string partition = popped["partitionId"].GetString();
    CHECK(popped["messages"][0]["data"]["card"] == secret);
    api.post("/api/v1/ack",
             R"({"transactionId":"a","status":"dlq","partitionId":")" +
               partition + R"("})");
    CHECK(api.get("/api/v1/dlq").json()["total"].GetInt() == 1);
  }
  CHECK(node.terminate() == 0); // flushes the store
  CHECK(files_with(node.directory(), secret) == 0);
  CHECK(files_with(node.directory(), "Default") >
        0); // proves that the search works

  for (auto wrong_key : {std::string{}, std::string(64, 'b')}) {
    auto failure = node.start_expecting_failure({{variable, wrong_key}});
    CHECK(failure.first != 0);
    CHECK(failure.second.find(variable) != std::string::npos);
  }
  node.start();
  auto api = node.connect();
  CHECK(api.get("/api/v1/dlq").json()["messages"][0]["data"]["card"] == secret);
}

} // namespace encryption_test
