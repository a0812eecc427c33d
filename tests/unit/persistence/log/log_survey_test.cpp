#include "persistence/log/log_survey.hpp"

#include "persistence/log/log.hpp"
#include "tests/support/simulated_disk.hpp"

#include <catch2/catch.hpp>

namespace log_survey_test {

using namespace queen;
using namespace queen::persistence;

namespace {

constexpr size_t payload_bytes = 4000; // three records fill a segment

/// Seven entries, each a write of its own, in three segments.
simulated_disk written_log() {
  simulated_disk disk;
  auto log = persistence::log::open(disk, "data/log", {.segment_bytes = 16384},
                                    [](auto) { return result<void>{}; });
  REQUIRE(log);
  log_append record;
  record.payload = std::make_shared<const std::string>(payload_bytes, 'x');
  for (record.index = 1; record.index <= 7; ++record.index)
    REQUIRE((*log)->append({&record, 1}));
  return disk;
}

std::string path_of(uint64_t segment) {
  return "data/log/" + segment_name(segment);
}

/// The indexes of the readable entries, with `_` for a gap.
std::string survey(disk& storage) {
  std::string out;
  REQUIRE(survey_log(
    storage, "data/log",
    {[&](const log_append& record) { out += std::to_string(record.index); },
     [&] { out += '_'; }}));
  return out;
}

} // namespace

TEST_CASE("a survey reads what surrounds the corruption in a log") {
  auto disk = written_log();
  CHECK(survey(disk) == "1234567");
  const auto second_record =
    segment_header_bytes + record_bytes(payload_bytes) + 100;
  SECTION("in a record") {
    (*disk.bytes(path_of(2)))[second_record] ^= 1;
    CHECK(survey(disk) == "1234_67");
  }
  SECTION("in a header") {
    (*disk.bytes(path_of(3)))[20] ^= 1;
    CHECK(survey(disk) == "123456_");
  }
  SECTION("of a missing segment") {
    REQUIRE(disk.remove(path_of(2)));
    CHECK(survey(disk) == "123_7");
  }
  SECTION("of a missing log") {
    REQUIRE(disk.remove_directory("data/log"));
    CHECK(survey(disk) == "_");
  }
  SECTION("in the last write, which counts as torn") {
    (*disk.bytes(path_of(3)))[segment_header_bytes + 100] ^= 1;
    CHECK(survey(disk) == "123456");
  }
}

} // namespace log_survey_test
