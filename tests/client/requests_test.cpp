// The requests that the library builds from its options.

#include "net/ctl/removed_options.hpp"
#include "net/sdk/cpp/src/wire.hpp"

#include <catch2/catch.hpp>

namespace requests_test {

using namespace std::chrono_literals;
namespace sdk = queen::sdk;

TEST_CASE("a pop's timeout is the usual one plus its wait") {
  const auto usual = sdk::http::request{}.patience;
  for (auto wait : {0ms, 1ms, 60000ms}) {
    auto request = sdk::pop_request("q", {.wait = wait});
    CHECK(request.patience == usual + wait);
    CHECK(request.wait == wait);
  }
}

TEST_CASE("a pop's target has the options that are set") {
  CHECK(sdk::pop_request("q", {}).target ==
        "/api/v1/pop/queue/q?batch=1&partitions=1");
  CHECK(sdk::pop_request("q", {.from = "2030-01-02"}).target ==
        "/api/v1/pop/queue/q?batch=1&partitions=1&subscriptionFrom=2030-01-02");
  const sdk::pop_options options{.group = "g",
                                 .partition = "p/1",
                                 .batch = 2,
                                 .partitions = 3,
                                 .wait = 4s,
                                 .lease = 5s,
                                 .from = "all",
                                 .where = "a&b"};
  CHECK(sdk::pop_request("q 1", options).target ==
        "/api/v1/pop/queue/q%201/partition/p%2F1?consumerGroup=g&batch=2"
        "&partitions=3&subscriptionMode=all&where=a%26b&leaseSeconds=5"
        "&wait=true&timeout=4000");
}

TEST_CASE("a renewal names its lease and the length in seconds") {
  auto request = sdk::renew_request("a/b", 2min);
  CHECK(request.target == "/api/v1/lease/a%2Fb/extend");
  CHECK(request.body == R"({"seconds":120})");
}

TEST_CASE("each queue option is sent under its name and in its unit") {
  CHECK(sdk::options_json({}) == "{}");
  CHECK(sdk::options_json({.lease_time = 1s,
                           .retry_limit = 2,
                           .retry_delay = 3s,
                           .delivery_limit = 4,
                           .dedup_window = 5s,
                           .other = {{"windowBuffer", "6"}},
                           .unordered = false,
                           .idle_partition_time = 7s,
                           .retry_backoff = 1.5,
                           .retry_delay_max = 8s,
                           .retry_jitter = 0.25,
                           .max_stored_bytes = 9}) ==
        R"({"leaseTime":1,"retryLimit":2,"retryDelay":3000,"deliveryLimit":4,)"
        R"("dedupWindowSeconds":5,"idlePartitionSeconds":7,)"
        R"("retryDelayMax":8000,"maxStoredBytes":9,"unordered":false,)"
        R"("retryBackoff":1.5,"retryJitter":0.25,"windowBuffer":6})");
}

TEST_CASE("stored queue options are sent without the removed ones") {
  using queen::ctl::without_removed_options;
  CHECK(
    without_removed_options(R"({"ttl":5,"retryJitter":0.50,"priority":1})") ==
    R"({"retryJitter":0.50})");
  CHECK(without_removed_options("[1]") == "[1]");
}

TEST_CASE("an ack's delay and error are cut to what the broker accepts") {
  auto sent = [](const sdk::ack_options& options, std::string_view member) {
    auto body = sdk::ack_fields({}, options).finish();
    return std::string{sdk::json_view{body}[member].text()};
  };
  CHECK(sent({.delay = -1ms}, "delayMs") == "0");
  CHECK(sent({.delay = 2s}, "delayMs") == "2000");
  CHECK(sent({.delay = 8 * 24h}, "delayMs") == "604800000");
  CHECK(sent({.error = std::string(70000, 'x')}, "error").size() == 65536 + 2);
}

TEST_CASE("text that is not UTF-8 is refused, except in an ack's error") {
  const std::string text = "a\xff";
  CHECK_THROWS_AS(sdk::json_string(text), std::invalid_argument);
  CHECK_THROWS_AS(sdk::push_item("q", {.data = "1", .partition = text}),
                  std::invalid_argument);
  CHECK_THROWS_AS(sdk::push_item("q", {.data = "1", .headers = {{"a", text}}}),
                  std::invalid_argument);
  CHECK_THROWS_AS(sdk::transaction{}.remove("n", text), std::invalid_argument);
  const auto body = sdk::ack_fields({}, {.error = text}).finish();
  CHECK(sdk::json_view{body}["error"].string() == "a\uFFFD");
}

} // namespace requests_test
