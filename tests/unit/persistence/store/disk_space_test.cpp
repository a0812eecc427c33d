// What messages cost the disk: bytes written, and space after their erasure.

#include "persistence/store/rocks/rocks_database.hpp"
#include "persistence/store/store.hpp"
#include "tests/unit/persistence/store/background_work.hpp"
#include "tests/unit/persistence/store/store_harness.hpp"

#include <algorithm>
#include <array>
#include <random>

namespace disk_space_test {

using namespace store_test;
namespace fs = std::filesystem;

namespace {

constexpr int partitions = 20;

struct message_store {
  rocks_world host;
  std::unique_ptr<store> rows = host.open("a");
  std::mt19937_64 random{1};
  int next = 0;

  static std::string key_of(int partition, int offset) {
    return "a" + std::to_string(1000 + partition) +
           std::to_string(1000000 + offset);
  }

  /// Appends incompressible rows to every partition, and flushes.
  void append(int count, size_t bytes) {
    auto batch = rows->new_batch();
    std::vector<uint64_t> value(bytes / 8);
    for (const int end = next + count; next < end; ++next)
      for (int partition = 0; partition < partitions; ++partition) {
        std::generate(value.begin(), value.end(), std::ref(random));
        batch->put(key_of(partition, next),
                   {reinterpret_cast<const char*>(value.data()), bytes});
      }
    REQUIRE(rows->write(*batch));
    REQUIRE(rows->flush());
  }

  std::vector<fs::path> files(std::string_view extension) const {
    std::vector<fs::path> out;
    for (const auto& file : fs::directory_iterator{host.directory("a")})
      if (file.path().extension() == extension)
        out.push_back(file.path());
    return out;
  }
};

} // namespace

TEST_CASE("compactions do not rewrite small messages") {
  // The row of a 256-byte payload. The log adds 1.2 bytes per payload byte.
  constexpr uint64_t payload_bytes = 256, flushes = 8;
  constexpr int per_flush = 600; // smaller blob files would be merged
  std::array<uint64_t, 304 / 8> row{};
  std::mt19937_64 random{1};
  const scratch directory;
  const auto opened = open_rocks_database(
    directory / "a", make_shared_resources(8 << 20, 32 << 20));
  REQUIRE(opened);
  auto& db = *(*opened)->get();
  rocksdb::WriteOptions without_log;
  without_log.disableWAL = true;
  const auto before = io_bytes("wchar:");
  int offset = 0;
  for (uint64_t flush = 1; flush <= flushes; ++flush) {
    rocksdb::WriteBatch batch;
    for (const int end = offset + per_flush; offset < end; ++offset)
      for (int partition = 0; partition < partitions; ++partition) {
        std::generate(row.begin(), row.end(), std::ref(random));
        batch
          .Put(message_store::key_of(partition, offset),
               {reinterpret_cast<const char*>(row.data()), sizeof row})
          .PermitUncheckedError();
      }
    REQUIRE(batch.Count() == uint32_t{per_flush} * partitions);
    REQUIRE(db.Write(without_log, &batch).ok());
    REQUIRE(db.Flush({}).ok());
    // Synchronous, and before RocksDB would start a compaction itself.
    if (flush % 2 == 0)
      REQUIRE(db.CompactRange({}, nullptr, nullptr).ok());
  }
  const auto written = io_bytes("wchar:") - before;
  const auto payload = flushes * per_flush * partitions * payload_bytes;
  INFO(written << " bytes written for " << payload);
  CHECK(written < payload * 18 / 10);
}

TEST_CASE_METHOD(message_store,
                 "reclaim frees trimmed rows without further writes") {
  const size_t row_bytes = GENERATE(128U, 4096U); // in tables, in blob files
  const bool by_range = GENERATE(true, false);
  const bool restarted = GENERATE(false, true);
  const int count = static_cast<int>((4U << 20) / partitions / row_bytes);
  append(count, row_bytes);
  const auto full = rows->size().disk_bytes;
  // The last tenth of each partition stays, so no file is all garbage.
  const int kept_from = count * 9 / 10;
  auto batch = rows->new_batch();
  for (int partition = 0; partition < partitions; ++partition)
    if (by_range)
      batch->erase_range(key_of(partition, 0), key_of(partition, kept_from));
    else
      for (int offset = 0; offset < kept_from; ++offset)
        batch->erase(key_of(partition, offset));
  REQUIRE(rows->write(*batch));
  REQUIRE(rows->flush());
  if (restarted) {
    rows.reset();
    rows = host.open("a");
  }
  REQUIRE(rows->size().disk_bytes >= full);
  rows->reclaim({"a", "b", restarted ? erased_range::unknown_bytes : full});
  CHECK(eventually([&] { return rows->size().disk_bytes < full / 5; }));
  CHECK(get(*rows, key_of(3, kept_from)).size() == row_bytes);
}

TEST_CASE_METHOD(message_store, "a scrub reports a missing blob file") {
  append(1, 4096);
  const auto blob = files(".blob").at(0);
  fs::remove(blob);
  const auto checked = rows->scrub([](size_t) { return true; });
  REQUIRE_FALSE(checked);
  CHECK(checked.reason().code == errc::damaged);
  CHECK_THAT(checked.reason().detail, Catch::Contains(blob.stem().string()));
}

} // namespace disk_space_test
