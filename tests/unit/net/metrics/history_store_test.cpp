#include "net/metrics/history_store.hpp"

#include "net/metrics/history.hpp"
#include "tests/unit/persistence/store/store_harness.hpp"

#include <catch2/catch.hpp>

#include <filesystem>
#include <fstream>

namespace history_store_test {

using namespace queen;
using namespace queen::net;
namespace fs = std::filesystem;

namespace {

period minute_at(int64_t number) {
  period minute;
  minute.start_minute = number;
  minute.minutes = 1;
  return minute;
}

metrics_history open_history(const std::string& directory) {
  auto opened = open_history_store(directory);
  REQUIRE(opened);
  return metrics_history{std::move(*opened)};
}

/// Flips a bit in the first data block of every table below `directory`.
void corrupt_tables(const std::string& directory) {
  for (const auto& entry : fs::recursive_directory_iterator{directory}) {
    if (entry.path().extension() != ".sst")
      continue;
    std::fstream file{entry.path(),
                      std::ios::in | std::ios::out | std::ios::binary};
    const auto byte = file.seekg(5).get();
    REQUIRE(file.seekp(5).put(static_cast<char>(byte ^ 1)).flush());
  }
}

} // namespace

TEST_CASE("a history that becomes corrupt fails once and then starts empty") {
  const store_test::scratch data;
  {
    auto history = open_history(data / "history");
    REQUIRE(history.append(minute_at(100)));
    corrupt_tables(data / "");
    SECTION("found by a read") {
      CHECK_THROWS_AS(history.minute(100), persistence::read_failure);
    }
    SECTION("found by an append") {
      history.begin_append();
      CHECK_FALSE(history.finish_append(minute_at(100)));
    }
    CHECK_FALSE(history.minute(100));
    REQUIRE(history.append(minute_at(101)));
  }
  CHECK(open_history(data / "history").minute(101));
  corrupt_tables(data / "");
  CHECK_FALSE(open_history(data / "history").minute(101));
}

} // namespace history_store_test
