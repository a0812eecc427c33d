// The arithmetic of a rate limit.

#include "actors/flow/token_bucket.hpp"

#include <catch2/catch.hpp>

namespace token_bucket_test {

using queen::actors::token_bucket;
using queen::domain::time_us;

constexpr time_us second = 1'000'000, start = 1'800'000'000 * second;

TEST_CASE("token bucket: a token accrues at time_of, and not earlier") {
  const auto bucket = token_bucket::empty_at({3, 1000, 5}, start);
  CHECK(bucket.time_of(1) == start + 333'334);
  CHECK(bucket.tokens(start + 333'333) == 0);
  CHECK(bucket.tokens(start + 333'334) == 1);
  CHECK(bucket.time_of(3) == start + second);
  CHECK(bucket.tokens(start + 1000 * second) == 5);
}

TEST_CASE("token bucket: a greedy consumer gets exactly burst plus rate") {
  auto bucket = token_bucket::full({7, 300, 4});
  uint32_t taken = 0;
  for (auto now = start; now <= start + 30 * second; now += 1000) {
    const auto tokens = bucket.tokens(now);
    bucket.take(tokens, now);
    taken += tokens;
  }
  CHECK(taken == 4 + 700);
}

TEST_CASE("token bucket: a change keeps the tokens, up to the new burst") {
  auto bucket = token_bucket::empty_at({1, 1000, 10}, start);
  const auto now = start + 4'500'000;
  bucket.change({1, 100, 20}, now);
  CHECK(bucket.tokens(now) == 4);
  CHECK(bucket.time_of(5) == now + 50'000);
  bucket.change({1, 100, 2}, now);
  CHECK(bucket.tokens(now) == 2);
  bucket.take(3, now); // reserved under the old burst
  CHECK(bucket.time_of(1) == now + 100'000);
}

TEST_CASE("token bucket: the extreme rates do not overflow") {
  constexpr uint32_t most = 1'000'000, hour_ms = 3'600'000;
  auto bucket = token_bucket::empty_at({1, hour_ms, most}, start);
  CHECK(bucket.full_at() == start + 3600 * second * most);
  bucket.change({most, 1, most}, start + 1800 * second);
  CHECK(bucket.tokens(2 * start) == most);
}

} // namespace token_bucket_test
