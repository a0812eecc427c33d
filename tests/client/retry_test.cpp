#include "net/sdk/cpp/retry.hpp"

#include <catch2/catch.hpp>

namespace retry_test {

using namespace queen::client;
using end = attempt::end;

TEST_CASE("the route determines whether a request may be resent") {
  CHECK(retry_safety_of("GET", "/api/v1/pop/queue/orders") ==
        retry_safety::idempotent);
  CHECK(retry_safety_of("POST", "/api/v1/push") == retry_safety::with_key);
  CHECK(retry_safety_of("POST", "/api/v1/ack/batch") == retry_safety::with_key);
  CHECK(retry_safety_of("POST", "/api/v1/timers/q/k") ==
        retry_safety::with_key);
  CHECK(retry_safety_of("DELETE", "/api/v1/kv/ns/k?expect=3") ==
        retry_safety::with_key);
  CHECK(retry_safety_of("POST", "/api/v1/kv/watch") ==
        retry_safety::idempotent);
  CHECK(retry_safety_of("POST", "/api/v1/transaction") ==
        retry_safety::with_key);
  CHECK(retry_safety_of("POST", "/api/v1/transaction?explain=true") ==
        retry_safety::idempotent);
  // These routes have no dry run, so they write despite the parameter.
  CHECK(retry_safety_of("POST", "/api/v1/push?explain=true") ==
        retry_safety::with_key);
  CHECK(retry_safety_of("POST", "/api/v1/steps?explain=true") ==
        retry_safety::unsafe);
  CHECK(retry_safety_of("POST", "/api/v1/dlq/1/replay") ==
        retry_safety::unfenced);
  CHECK(retry_safety_of("DELETE", "/api/v1/resources/queues/q") ==
        retry_safety::unfenced);
  CHECK(retry_safety_of("POST", "/api/v1/traces") == retry_safety::unsafe);
  CHECK(retry_safety_of("POST", "/api/v1/admin/backups") ==
        retry_safety::unsafe);
}

TEST_CASE("a transaction is a dry run only if the broker reads it as one") {
  const std::string route = "/api/v1/transaction?";
  for (const std::string dry_run : {"explain=1", "explain=True", "%65xplain=1",
                                    "explain=false&explain=true"}) {
    INFO(dry_run);
    CHECK(retry_safety_of("POST", route + dry_run) == retry_safety::idempotent);
  }
  for (const std::string write :
       {"explain=true&explain=false", "explain=true&explain=", "explain",
        "noexplain=true", "note=explain=true", "explain=0"}) {
    INFO(write);
    CHECK(retry_safety_of("POST", route + write) == retry_safety::with_key);
  }
}

namespace {
const retry_state first_attempt{1, 1, false, milliseconds{30000}};

attempt responded(int status, std::string code = "") {
  return {end::answered, status, std::move(code), std::nullopt};
}
} // namespace

TEST_CASE("a definite outcome is not retried") {
  for (auto status : {200, 204, 400, 401, 404, 409, 422, 500, 507})
    CHECK_FALSE(
      plan_retry(responded(status), retry_safety::idempotent, first_attempt));
}

TEST_CASE("an unknown outcome is retried only if that is safe") {
  for (auto outcome : {responded(503, "no_leader"), responded(502),
                       attempt{end::lost, 0, "", {}}}) {
    CHECK(plan_retry(outcome, retry_safety::idempotent, first_attempt));
    CHECK(plan_retry(outcome, retry_safety::with_key, first_attempt));
    CHECK_FALSE(plan_retry(outcome, retry_safety::unsafe, first_attempt));
  }
}

TEST_CASE("a request rejected before it had any effect is always retried") {
  CHECK(plan_retry(responded(429), retry_safety::unsafe, first_attempt));
  CHECK(plan_retry(responded(503, "shutting_down"), retry_safety::unsafe,
                   first_attempt));
}

TEST_CASE("a request leaves an overloaded or full node, but not a full queue") {
  auto moves = [](int status, const char* code) {
    auto next = plan_retry(responded(status, code), retry_safety::with_key,
                           {1, 3, true, milliseconds{30000}});
    return next && next->other_server && next->wait.count() == 0;
  };
  CHECK(moves(429, "overloaded"));
  CHECK(moves(507, "storage_full"));
  CHECK_FALSE(moves(429, "queue_full"));
}

TEST_CASE("every server is tried before backing off") {
  attempt refused{end::not_sent, 0, "", {}};
  auto next = plan_retry(refused, retry_safety::unsafe,
                         {1, 3, false, milliseconds{30000}});
  REQUIRE(next);
  CHECK(next->other_server);
  CHECK(next->wait.count() == 0);
}

TEST_CASE(
  "connection failures are retried only if a server has responded before") {
  attempt refused{end::not_sent, 0, "", {}};
  CHECK_FALSE(plan_retry(refused, retry_safety::idempotent,
                         {3, 3, false, milliseconds{30000}}));
  auto next = plan_retry(refused, retry_safety::idempotent,
                         {3, 3, true, milliseconds{30000}});
  REQUIRE(next);
  CHECK(next->wait.count() > 0);
}

TEST_CASE("Retry-After is honored unless it exceeds the deadline") {
  auto busy = responded(503, "no_leader");
  busy.retry_after = milliseconds{1000};
  CHECK(
    plan_retry(busy, retry_safety::idempotent, first_attempt)->wait.count() ==
    1000);
  CHECK_FALSE(plan_retry(busy, retry_safety::idempotent,
                         {1, 1, true, milliseconds{900}}));
}

} // namespace retry_test
