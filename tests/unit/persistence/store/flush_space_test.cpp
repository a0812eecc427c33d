#include "persistence/store/flush_space.hpp"

#include "persistence/store/rocks/background_errors.hpp"

#include <catch2/catch.hpp>

namespace flush_space_test {

using namespace queen::persistence;

TEST_CASE("a flush is predicted only if its rows do not fit as they are") {
  int predictions = 0;
  const auto missing_with = [&](uint64_t available) {
    const auto predict = [&] {
      ++predictions;
      return uint64_t{40};
    };
    return bytes_missing_to_flush(100, predict, disk_space{0, available});
  };
  CHECK(missing_with(100) == 0);
  CHECK(predictions == 0);
  CHECK(missing_with(40) == 0);
  CHECK(missing_with(15) == 25);
}

TEST_CASE("each compaction without space is reported, and disables nothing") {
  using rocksdb::Status;
  int reported = 0, fatal = 0;
  background_errors errors{[&](const Status&) { ++reported; }};
  errors.set_handler([&](const Status&) { ++fatal; });
  Status no_space{Status::NoSpace(), Status::Severity::kSoftError};
  for (int i = 0; i < 2; ++i)
    errors.OnBackgroundError(rocksdb::BackgroundErrorReason::kCompaction,
                             &no_space);
  CHECK(reported == 2);
  CHECK(fatal == 0);
}

} // namespace flush_space_test
