// The space that rows take in the last level.

#include "persistence/store/rocks/level0_merge.hpp"

#include "open_database.hpp"

#include <random>

namespace compression_test {

using namespace store_test;

TEST_CASE("the last level compresses random hexadecimal ids") {
  const scratch folder;
  const auto db = open_database(folder / "a");

  constexpr uint64_t rows = 2000;
  constexpr uint64_t digits = 64;
  std::mt19937 random{1};
  const auto hash = [&] {
    std::string out;
    while (out.size() < digits)
      out += "0123456789abcdef"[random() % 16];
    return out;
  };
  for (uint64_t row = 0; row < rows; ++row)
    REQUIRE(db->Put({}, "k" + hash(), hash()).ok());
  rocksdb::CompactRangeOptions rewrite;
  rewrite.bottommost_level_compaction =
    rocksdb::BottommostLevelCompaction::kForce;
  REQUIRE(db->CompactRange(rewrite, nullptr, nullptr).ok());

  // A digit holds four bits.
  const uint64_t written = rows * 2 * digits;
  const auto stored = merge_conditions_of(*db).table_bytes;
  CHECK(stored > written / 2);
  CHECK(stored < written * 3 / 4);
}

} // namespace compression_test
