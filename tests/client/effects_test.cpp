// How the steps of a batch collapse into one transaction.

#include "net/sdk/cpp/src/effects.hpp"

#include <catch2/catch.hpp>

namespace effects_test {

using namespace queen::sdk;
using namespace std::chrono_literals;
using Catch::Contains;

namespace {

const row_id counter{"totals", "paid"};

std::string body_of(const effects& staged, const row_cache& rows = {}) {
  transaction output;
  build_transaction(staged, rows, output);
  return output.body();
}

} // namespace

TEST_CASE("writes to one key collapse into one that expects the version read") {
  effects first{.reads = {{counter, "1"}}};
  first.write(counter, put_row{"2", forever});
  effects second{.reads = {{counter, "2"}}};
  second.write(counter, incr_row{5, 60s, {}});
  REQUIRE(first.can_merge(second));
  first.merge(second);
  CHECK_THAT(
    body_of(first, {{counter, {"1", 7}}}),
    Contains(R"("kv":[{"op":"put","ns":"totals","key":"paid","value":7,)"
             R"("forever":true,"expect":7}])"));
}

TEST_CASE("a row that is only read, or deleted while absent, is checked") {
  effects staged{.reads = {{counter, std::nullopt}}};
  if (GENERATE(false, true))
    staged.write(counter, delete_row{});
  CHECK_THAT(body_of(staged, {{counter, {}}}),
             Contains(R"("kv":[{"op":"check","ns":"totals","key":"paid",)"
                      R"("expect":0}])"));
}

TEST_CASE("increments that overflow or have bounds do not share a commit") {
  effects first, overflowing, bounded;
  first.write(counter, incr_row{1, forever, {}});
  overflowing.write(counter, incr_row{INT64_MAX, forever, {}});
  bounded.write({"totals", "other"}, incr_row{1, forever, {.max = 3}});
  CHECK(first.can_merge(first));
  CHECK_FALSE(first.can_merge(overflowing));
  CHECK_FALSE(first.can_merge(bounded));
}

TEST_CASE("a batch ends before it would exceed 64 KV operations") {
  effects batch;
  // A write needs a check of its claim too, unless it is a marker's.
  auto [ns, fitting] =
    GENERATE(std::pair{"rows", 32}, std::pair{"queen-once", 64});
  for (int i = 0; i <= fitting; ++i) {
    effects next;
    next.write({ns, std::to_string(i)}, delete_row{});
    REQUIRE(batch.can_merge(next) == (i < fitting));
    batch.merge(next);
  }
}

TEST_CASE("a recurring timer is ensured, unless it was cancelled before") {
  timer_write hourly{timer{.key = "k", .data = "1", .every = 1h}};
  effects staged;
  staged.write_timer({"q", "k"}, hourly);
  CHECK_THAT(body_of(staged), Contains(R"("op":"ensure")"));
  staged.write_timer({"q", "k"}, {std::nullopt});
  staged.write_timer({"q", "k"}, hourly);
  CHECK_THAT(body_of(staged), Contains(R"("timers":[{"op":"schedule")"));
}

} // namespace effects_test
