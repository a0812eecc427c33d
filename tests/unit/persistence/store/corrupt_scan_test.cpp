// Scans and compactions of a store whose last level has many tables, one of
// which is corrupt.

#include "background_work.hpp"
#include "persistence/store/rocks/rocks_options.hpp"
#include "store_harness.hpp"

#include <rocksdb/db.h>

#include <atomic>
#include <fstream>

namespace corrupt_scan_test {

using namespace store_test;
namespace fs = std::filesystem;

namespace {

constexpr size_t row_count = 3000;

std::string key_of(size_t number) {
  return "key" + std::to_string(10'000 + number);
}

/// Creates a closed store. Returns its tables in the order of their keys.
std::vector<std::string> fill(const std::string& directory,
                              uint64_t table_bytes) {
  auto options = rocks_options(make_shared_resources(1 << 20, 8 << 20));
  options.target_file_size_base = table_bytes;
  options.compression = options.bottommost_compression =
    rocksdb::kNoCompression;
  rocksdb::DB* opened = nullptr;
  REQUIRE(rocksdb::DB::Open(options, directory, &opened).ok());
  const std::unique_ptr<rocksdb::DB> db{opened};
  for (size_t half = 0; half < 2; ++half) {
    rocksdb::WriteBatch batch;
    for (auto number = half; number < row_count; number += 2)
      batch.Put(key_of(number), std::string(200, 'v'));
    REQUIRE(db->Write({}, &batch).ok());
    REQUIRE(db->Flush({}).ok());
  }
  REQUIRE(db->CompactRange({}, nullptr, nullptr).ok());
  rocksdb::ColumnFamilyMetaData metadata;
  db->GetColumnFamilyMetaData(&metadata);
  std::vector<std::string> tables;
  for (const auto& table : metadata.levels.back().files)
    tables.push_back(directory + table.name);
  REQUIRE(tables.size() >= 4);
  return tables;
}

void flip(const std::string& path, uint64_t offset) {
  std::fstream file{path, std::ios::in | std::ios::out | std::ios::binary};
  file.seekg(static_cast<std::streamoff>(offset));
  const auto byte = file.get();
  file.seekp(static_cast<std::streamoff>(offset));
  file.put(static_cast<char>(byte ^ 1));
  REQUIRE(file.good());
}

size_t count_forwards(const store& source) {
  size_t count = 0;
  const auto rows = source.scan("", "");
  for (rows->seek(""); rows->valid(); rows->next())
    ++count;
  return count;
}

size_t count_backwards(const store& source) {
  size_t count = 0;
  const auto rows = source.scan("", "");
  for (rows->seek_for_prev("z"); rows->valid(); rows->prev())
    ++count;
  return count;
}

size_t count_keys(const store& source) {
  return source.list_keys("", "y", 2 * row_count).size();
}

} // namespace

TEST_CASE("a scan fails at any corrupt block of any table, and names it") {
  rocks_world world;
  const auto tables = fill(world.directory("a"), 128 << 10);
  // Rows of another level keep an iterator valid after it has lost the last.
  for (const auto* key : {"a", "x", "y"})
    put(*world.open("a"), key, "");
  const auto count = GENERATE(&count_forwards, &count_backwards, &count_keys);
  const auto& table = tables[1];
  // One flip in each data block of 16 KiB, the first and the last among them.
  for (uint64_t offset = 300; offset + 4096 < fs::file_size(table);
       offset += 12'000) {
    INFO("offset " << offset);
    flip(table, offset);
    // With an empty block cache, which cannot hide the flip.
    const auto opened = open_rocks_store(
      world.directory("a"), make_shared_resources(1 << 20, 1 << 20));
    REQUIRE(opened);
    const auto counted =
      catch_read_failure([&]() -> result<size_t> { return count(**opened); });
    REQUIRE_FALSE(counted);
    CHECK(counted.reason().code == errc::damaged);
    CHECK(counted.reason().detail.find(table) != std::string::npos);
    flip(table, offset);
  }
}

TEST_CASE("a scan fails if it cannot open the next table") {
  scratch root;
  const auto tables = fill(root / "a", 16 << 10);
  // Most tables are closed when so few files may be open.
  const auto opened =
    open_rocks_store(root / "a", make_shared_resources(1 << 20, 1 << 20, 20));
  REQUIRE(opened);
  const auto count = GENERATE(&count_forwards, &count_backwards, &count_keys);
  const auto& table = tables[tables.size() / 2];
  fs::rename(table, root / "moved");
  CHECK_THROWS_AS(count(**opened), read_failure);
  fs::rename(root / "moved", table);
  CHECK(count(**opened) == row_count);
}

TEST_CASE("scans of intact tables do not fail when no block stays cached") {
  scratch root;
  fill(root / "a", 16 << 10);
  const auto opened =
    open_rocks_store(root / "a", make_shared_resources(1, 1 << 20, 20));
  REQUIRE(opened);
  for (const auto count : {&count_forwards, &count_backwards, &count_keys})
    CHECK(count(**opened) == row_count);
}

TEST_CASE("a compaction that meets a corrupt table drops no row, and is "
          "reported without a further call") {
  rocks_world world;
  const auto tables = fill(world.directory("a"), 128 << 10);
  flip(tables[1], 300);
  {
    std::atomic<int> reports{0};
    const auto opened = world.open("a");
    opened->on_read_failure([&](const error& reason) {
      reports += reason.code == errc::damaged ? 1 : 0;
    });
    // The last table of level 0 starts a compaction with all others.
    for (int table = 0; table < small_merge.files; ++table) {
      REQUIRE(reports == 0);
      put(*opened, key_of(0), "new");
      put(*opened, key_of(row_count - 1), "new");
      std::ignore = opened->flush(); // the last may see the failure already
    }
    CHECK(eventually([&] { return reports > 0; }));
  }
  flip(tables[1], 300);
  CHECK(count_forwards(*world.open("a")) == row_count);
}

} // namespace corrupt_scan_test
