// Disk writes and disk space for large values, before and after deletion.

#include "persistence/store/rocks/blob_collection.hpp"
#include "persistence/store/rocks/rocks_options.hpp"
#include "persistence/store/store.hpp"

#include "background_work.hpp"
#include "store_harness.hpp"

#include <random>

namespace blob_collection_test {

using namespace store_test;
namespace fs = std::filesystem;

namespace {

constexpr uint64_t mib = 1 << 20;

std::string incompressible(size_t bytes) {
  std::minstd_rand random{bytes};
  std::string out(bytes, '\0');
  for (auto& byte : out)
    byte = static_cast<char>(random());
  return out;
}

struct backlog {
  rocks_world world;
  std::unique_ptr<store> rows = world.open("a");

  long files(std::string_view extension) {
    return std::count_if(
      fs::directory_iterator{world.directory("a")}, fs::directory_iterator{},
      [&](auto& file) { return file.path().extension() == extension; });
  }

  /// Four rows a flush, so that all tables overlap as those of queues do.
  void fill(int flushes, const std::string& value) {
    for (int i = 0; i < flushes; ++i) {
      for (const auto* prefix : {"gone-a", "gone-b", "gone-c", "kept"})
        put(*rows, prefix + std::to_string(i), value);
      REQUIRE(rows->flush());
      // The last level has a file for each first byte.
      REQUIRE(
        eventually([&] { return files(".sst") < small_merge.files + 2; }));
    }
  }
};

} // namespace

TEST_CASE("the size of a flush is predicted from above") {
  const size_t row_bytes = GENERATE(100, 300, 3 * mib);
  const bool compresses = GENERATE(false, true), erased = GENERATE(false, true);
  CAPTURE(row_bytes, compresses, erased);
  backlog stored;
  auto& rows = *stored.rows;
  const auto bytes =
    compresses ? std::string(9 * mib, 'x') : incompressible(9 * mib);
  const auto batch = rows.new_batch();
  for (size_t at = 0; at < bytes.size(); at += row_bytes)
    batch->put("k" + std::to_string(10'000'000 + at),
               bytes.substr(at, row_bytes));
  if (erased)
    batch->erase_range("k", "l");
  REQUIRE(rows.write(*batch));

  const auto predicted = rows.flush_bytes();
  REQUIRE(rows.flush());
  CHECK(predicted >= rows.size().disk_bytes);
  CHECK(predicted < rows.size().disk_bytes + 5 * mib);
}

TEST_CASE("concurrent blob copies fit into the free space together") {
  const uint64_t free_bytes = mib * GENERATE(1, 19, 255, 256, 5000);
  const auto concurrent = copy_allowance(free_bytes, copying::concurrent);
  const auto alone = copy_allowance(free_bytes, copying::alone);
  CHECK(concurrent * compaction_threads <= free_bytes);
  CHECK(alone + concurrent * (compaction_threads - 1) <= free_bytes);
  CHECK(alone >= std::min(free_bytes, 64 * mib));
}

TEST_CASE("blob files are collected as far as their garbage pays for it") {
  constexpr blob_file clean{64 * mib, 0}, dirty{24 * mib, 40 * mib},
    tiny{2000, 0};
  const auto collected = [](const std::vector<blob_file>& files) {
    return files_to_collect(files);
  };
  CHECK(collected({}) == 0);
  CHECK(collected({clean, clean}) == 0);
  CHECK(collected({dirty, clean}) == 1);
  CHECK(collected({clean, dirty, clean}) == 2);
  CHECK(collected({clean, clean, dirty}) == 0);
  CHECK(collected({tiny, tiny, clean, tiny}) == 2);
  // Half of the bytes are garbage.
  CHECK(collected({dirty, dirty, dirty, dirty, clean}) == 5);
  // The copies take a quarter of the store's size.
  CHECK(collected(std::vector(300, dirty)) == 200);
}

TEST_CASE_METHOD(backlog, "a backlog is written once, however long it grows") {
  constexpr int flushes = 6 * small_merge.files;
  const auto before = io_bytes("wchar:");
  fill(flushes, incompressible(mib));
  CHECK((io_bytes("wchar:") - before) / mib < flushes * 4 * 11 / 10);
}

TEST_CASE_METHOD(
  backlog, "erased values are reclaimed from files that also hold live ones") {
  constexpr int flushes = 2 * small_merge.files;
  const auto value = incompressible(mib);
  fill(flushes, value);
  auto batch = rows->new_batch();
  batch->erase_range("gone", "gonf");
  REQUIRE(rows->write(*batch));
  SECTION("by the next flush") {
    REQUIRE(rows->flush());
  }
  SECTION("by the next start") {
    rows.reset();
    rows = world.open("a");
  }
  const auto on_disk = [&] { return rows->size().disk_bytes / mib; };
  eventually([&] { return on_disk() == flushes; });
  CHECK(on_disk() == flushes);
  for (int i = 0; i < flushes; ++i)
    CHECK((get(*rows, "kept" + std::to_string(i)) == value));
}

TEST_CASE_METHOD(backlog, "the small files of a quiet store are merged") {
  fill(6 * small_merge.files, incompressible(2000));
  CHECK(eventually([&] { return files(".blob") <= 2L * small_merge.files; }));
}

TEST_CASE("only the oldest blob files whose live bytes fit are copied") {
  const std::vector<blob_file> files{{10, 90}, {30, 70}, {1, 99}};
  CHECK(files_that_fit(files, 9) == 0);
  CHECK(files_that_fit(files, 39) == 1);
  CHECK(files_that_fit(files, 41) == 3);
}

} // namespace blob_collection_test
