#include "actors/tenant_group/resend_backoff.hpp"

#include <catch2/catch.hpp>

namespace resend_backoff_test {

using queen::actors::resend_backoff;

TEST_CASE("resends slow down only while the leader keeps returning them") {
  const int64_t round_trip_us = GENERATE(0, 1'000, 50'000);
  constexpr int64_t start_us = 7'000'000, outage_us = 20'000'000;
  resend_backoff backoff;
  int64_t now_us = start_us;
  int resends = 0;
  for (; now_us < start_us + outage_us; ++resends) {
    const auto pause_us = backoff.pause_us(now_us);
    REQUIRE(pause_us >= resend_backoff::shortest_us);
    REQUIRE(pause_us <= resend_backoff::longest_us);
    REQUIRE(pause_us <= resend_backoff::shortest_us + (now_us - start_us) / 10);
    now_us += pause_us + round_trip_us;
  }
  CHECK(resends < 250);
  CHECK(backoff.pause_us(now_us + 1'000'000) == resend_backoff::shortest_us);
}

} // namespace resend_backoff_test
