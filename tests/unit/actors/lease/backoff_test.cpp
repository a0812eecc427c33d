// Retry delays that grow, with a ceiling and jitter.

#include "tests/unit/actors/lease/leased_group.hpp"

#include <set>

namespace backoff_test {

using namespace queen;
using namespace queen::domain;
using namespace queen::test;

namespace {

queue_options doubling() {
  queue_options options;
  options.retry_limit = 100;
  options.retry_delay = 1000;
  options.retry_backoff = 2;
  return options;
}

time_us remaining_delay(const group& g) {
  return std::max(g.state.busy_until(g.options, g.now), g.now) - g.now;
}

/// Waits for the message, acks it, and returns its next delay.
time_us delay_after(group& g, ack_status status, const char* id = "m0") {
  g.now += remaining_delay(g);
  g.claim(first_lease, 1);
  g.plain(id, status, first_lease);
  return remaining_delay(g);
}

} // namespace

TEST_CASE("backoff: fractions are exact and any count ends at the ceiling") {
  auto options = doubling();
  options.retry_backoff = 1.5;
  CHECK(retry_delay_us(options, 1, 0) == second);
  CHECK(retry_delay_us(options, 4, 0) == 3'375'000);
  options.retry_backoff = 10;
  CHECK(retry_delay_us(options, UINT32_MAX, 0) == week_seconds * second);
  options.retry_backoff = 1;
  CHECK(retry_delay_us(options, UINT32_MAX, UINT32_MAX) == second);
  options.retry_delay_max = 300;
  CHECK(retry_delay_us(options, 1, 0) == 300'000);
}

TEST_CASE("backoff: jitter takes its share off the capped delay") {
  auto options = doubling();
  options.retry_delay_max = 4000;
  options.retry_jitter = 0.5;
  CHECK(retry_delay_us(options, 9, 0) == 4 * second);
  CHECK(retry_delay_us(options, 9, 1U << 31) == 3 * second);
  CHECK(retry_delay_us(options, 9, UINT32_MAX) == 2 * second);
}

TEST_CASE("backoff: delays double to the ceiling and restart per message") {
  group g;
  g.options = doubling();
  g.options.retry_delay_max = 5000;
  for (int seconds : {1, 2, 4, 5, 5})
    CHECK(delay_after(g, failed) == seconds * second);
  CHECK(delay_after(g, completed) == 0);
  CHECK(delay_after(g, failed, "m1") == second);
}

TEST_CASE("backoff: a retry ack and an expired lease do not count") {
  group g;
  g.options = doubling();
  CHECK(delay_after(g, failed) == second);
  CHECK(delay_after(g, retry) == 0);
  g.claim(second_lease, 1); // expires
  CHECK(delay_after(g, failed) == 2 * second);
}

TEST_CASE("backoff: it follows each expiry below the delivery limit") {
  group g;
  g.options = doubling();
  g.options.delivery_limit = 3;
  for (const time_us delay_us : {second, 2 * second, time_us{0}}) {
    g.claim(first_lease, 1);
    g.now = g.state.row()->expires_at;
    CHECK(remaining_delay(g) == delay_us);
    g.now += delay_us;
  }
  CHECK(g.state.exhausted(g.options));
}

TEST_CASE("backoff: new options shorten a running delay but never extend it") {
  group g;
  g.options = doubling();
  for (int i = 0; i < 3; ++i)
    delay_after(g, failed);
  g.options.retry_backoff = 10;
  CHECK(remaining_delay(g) == 4 * second);
  g.options.retry_delay_max = 3000;
  CHECK(remaining_delay(g) == 3 * second);
  g.options.retry_backoff = 1;
  CHECK(remaining_delay(g) == second);
}

TEST_CASE("backoff: jitter varies by failure and is the same on every node") {
  group leader, other;
  leader.options = doubling();
  leader.options.retry_delay_max = 1000;
  leader.options.retry_jitter = 0.2;
  other.options = leader.options;
  other.now += 12'345;
  std::set<time_us> delays;
  for (int i = 0; i < 8; ++i) {
    const auto delay = delay_after(leader, failed);
    CHECK(delay == delay_after(other, failed));
    delays.insert(delay);
  }
  CHECK(*delays.begin() >= 800'000);
  CHECK(*delays.rbegin() <= second);
  CHECK(*delays.rbegin() - *delays.begin() > 20'000);
}

} // namespace backoff_test
