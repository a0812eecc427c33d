// Recovery reports a lost end of the log.

#include "persistence/log/log.hpp"
#include "tests/support/simulated_disk.hpp"

#include <catch2/catch.hpp>

namespace log_tail_test {

using namespace queen;
using namespace queen::persistence;

namespace {

const std::string first_segment = "/log/" + segment_name(1);

std::unique_ptr<persistence::log> open_log(disk& storage) {
  static uint64_t boots = 0;
  auto opened = persistence::log::open(
    storage, "/log", {.segment_bytes = 32768, .incarnation_seed = ++boots},
    [](log_append) { return result<void>{}; });
  REQUIRE(opened);
  return std::move(*opened);
}

void append_entries(persistence::log& target, size_t count, size_t bytes) {
  log_append record;
  record.payload = std::make_shared<const std::string>(bytes, 'x');
  REQUIRE(target.append(std::vector(count, record)));
}

} // namespace

TEST_CASE("an intact log reports no cut, wherever its last record ends") {
  simulated_disk disk;
  CHECK_FALSE(open_log(disk)->cut_tail());
  // Ends at a block boundary, just before one, and in later segments.
  for (size_t bytes : {4032, 4024, 0, 100, 20000, 20000, 50000, 8}) {
    append_entries(*open_log(disk), 1, bytes);
    disk.crash(bytes);
    CHECK_FALSE(open_log(disk)->cut_tail());
  }
}

TEST_CASE("a flipped bit anywhere in the last write is reported as a cut") {
  const auto size = record_bytes(16);
  for (size_t at = 0; at < 2 * size; ++at) {
    simulated_disk disk;
    auto written = open_log(disk);
    append_entries(*written, 1, 16);
    append_entries(*written, 2, 16);
    (*disk.bytes(first_segment))[segment_header_bytes + size + at] ^= 1;
    CHECK(open_log(disk)->cut_tail());
  }
}

TEST_CASE("whole records that were replaced by zeros are reported as a cut") {
  const auto size = record_bytes(16);
  for (size_t kept = 0; kept < 3; ++kept) {
    simulated_disk disk;
    auto written = open_log(disk);
    for (int n = 0; n < 3; ++n)
      append_entries(*written, 1, 16);
    disk.bytes(first_segment)
      ->replace(segment_header_bytes + kept * size, 4096, 4096, '\0');
    CHECK(open_log(disk)->cut_tail());
  }
}

TEST_CASE("a removed last segment is reported as a cut") {
  simulated_disk disk;
  append_entries(*open_log(disk), 2, 20000);
  REQUIRE(disk.remove("/log/" + segment_name(2)));
  CHECK(open_log(disk)->cut_tail());
}

TEST_CASE("a cut is reported again until an append has succeeded") {
  // With a record left behind the cut, recovery begins a new segment.
  const size_t records = GENERATE(1, 2);
  simulated_disk disk;
  append_entries(*open_log(disk), records, 16);
  (*disk.bytes(first_segment))[segment_header_bytes + 70] ^= 1;
  CHECK(open_log(disk)->cut_tail());
  auto reopened = open_log(disk);
  CHECK(reopened->cut_tail());
  append_entries(*reopened, 1, 8);
  CHECK_FALSE(reopened->cut_tail());
  CHECK_FALSE(open_log(disk)->cut_tail());
}

} // namespace log_tail_test
