// When `queenctl work` calls its endpoint, and who pays for a failure.

#include "net/ctl/work/endpoint_health.hpp"
#include "net/ctl/work/endpoint_response.hpp"
#include "net/ctl/work/webhook.hpp"

#include <catch2/catch.hpp>

namespace endpoint_health_test {

using namespace queen::ctl;
using namespace std::chrono_literals;
using kind = endpoint_health::admission::kind;
using enum attempt_result;

namespace {

struct fixture {
  endpoint_health health;
  endpoint_health::time_point now{1h};

  /// Waits for slot 0's turn, and offers the message until it is admitted.
  endpoint_health::verdict attempt(const std::string& id,
                                   attempt_result result) {
    now = std::max(now, health.next_turn(0).value());
    auto admission = health.admit(id, now);
    if (admission.type == kind::denied)
      admission = health.admit(id, now);
    REQUIRE(admission.type != kind::denied);
    return health.report(admission, id, result, now);
  }
};

} // namespace

TEST_CASE_METHOD(fixture, "an outage spends no retry, however long it lasts") {
  attempt("before", served);
  CHECK_FALSE(attempt("a", interrupted).begins_outage);
  CHECK(attempt("b", interrupted).begins_outage);
  for (auto interval : {1s, 2s, 4s, 8s, 16s, 30s, 30s}) {
    CHECK(health.next_turn(0) == now + interval);
    CHECK_FALSE(health.next_turn(1));
    CHECK_FALSE(attempt("a", interrupted).spends_retry);
  }
  attempt("a", served);
  CHECK(health.next_turn(1).value() <= now);
}

TEST_CASE_METHOD(fixture,
                 "a message that fails alone backs off and blocks no other") {
  for (auto delay : {1s, 2s, 4s}) {
    auto verdict = attempt("a", interrupted);
    CHECK((verdict.delay == delay && !verdict.spends_retry));
    CHECK(health.next_turn(1).value() <= now);
  }
}

TEST_CASE_METHOD(
  fixture, "a message that fails while others are served spends retries") {
  auto failure = GENERATE(interrupted, throttled);
  attempt("poison", failure);
  attempt("other", served);
  for (int i = 0; i < 3; ++i)
    CHECK(attempt("poison", failure).spends_retry == (failure == interrupted));
}

TEST_CASE_METHOD(fixture,
                 "a success that began before a failure proves nothing") {
  auto slow = health.admit("slow", now);
  attempt("a", interrupted);
  health.report(slow, "slow", served, now);
  CHECK_FALSE(attempt("a", interrupted).spends_retry);
}

TEST_CASE_METHOD(
  fixture,
  "messages that fail together spend retries only after three recoveries") {
  for (int recoveries = 0; recoveries <= 3; ++recoveries) {
    CHECK(attempt("a", interrupted).spends_retry == (recoveries == 3));
    CHECK(attempt("b", interrupted).spends_retry == (recoveries == 3));
    attempt("other", served);
  }
}

TEST_CASE_METHOD(fixture, "a message that has not failed probes first") {
  attempt("a", interrupted);
  attempt("b", interrupted);
  now += 1s;
  CHECK(health.admit("a", now).delay == 1s);
  CHECK(health.admit("fresh", now).type == kind::probe);
  CHECK(health.admit("second", now).type == kind::denied);
}

TEST_CASE_METHOD(
  fixture, "a pause holds every slot, and a shorter one does not end it") {
  health.pause_until(now + 60s);
  health.pause_until(now + 1s);
  CHECK(health.next_turn(7) == now + 60s);
  CHECK(health.admit("a", now + 59s).type == kind::denied);
  CHECK(health.admit("a", now + 60s).type == kind::normal);
}

TEST_CASE("Retry-After is seconds or a date, from one second to one hour") {
  auto pause = [](const char* header) {
    queen::client::response response;
    response.status = 429;
    response.headers["retry-after"] = header;
    return requested_pause(response, 60).value_or(0s).count();
  };
  CHECK(pause("120") == 120);
  CHECK(pause("0") == 1);
  CHECK(pause("99999999999999999999") == 3600);
  CHECK(pause("Thu, 01 Jan 1970 00:31:00 GMT") == 1800);
  CHECK(pause("soon") == 0);
}

TEST_CASE("no group name or trace header can break a webhook's request") {
  queen::sdk::message input;
  input.data = "1";
  input.headers = {{"traceparent", "00-a-b-01"},
                   {"tracestate", "a\r\nb"},
                   {"baggage", std::string(8000, 'x')}};
  auto request = webhook_request({}, input, " é\n/g 1:id", "", 5);
  CHECK(request.headers ==
        queen::sdk::header_map{{"traceparent", "00-a-b-01"},
                               {"webhook-id", "%20%C3%A9%0A/g 1:id"},
                               {"webhook-timestamp", "5"}});
}

} // namespace endpoint_health_test
