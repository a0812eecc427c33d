// The size of level 0's merges, and its change in an open database.

#include "persistence/store/level0_merge.hpp"
#include "persistence/store/rocks_options.hpp"

#include "background_work.hpp"
#include "store_harness.hpp"

#include <fstream>

namespace level0_merge_test {

using namespace store_test;

TEST_CASE("large merges need a large store, free space and file descriptors") {
  constexpr uint64_t gib = 1 << 30;
  CHECK(choose_merge({gib / 2, 8 * gib, 256}) == large_merge);
  CHECK(choose_merge({gib / 2 - 1, 8 * gib, 256}) == small_merge);
  CHECK(choose_merge({gib / 2, 8 * gib - 1, 256}) == small_merge);
  CHECK(choose_merge({gib / 2, 8 * gib, 255}) == small_merge);
}

TEST_CASE("a disk that has filled suddenly starts no overdue merge") {
  constexpr uint64_t gib = 1 << 30;
  CHECK(choose_merge({gib, gib / 10, 256, 25}) == large_merge);
  CHECK(choose_merge({gib, gib, 256, 25}) == small_merge);
  CHECK(choose_merge({gib, gib / 10, 256, 3}) == small_merge);
}

TEST_CASE("a store with large tables opens with large merges") {
  const scratch folder;
  const auto add_file = [&](const char* name) {
    std::ofstream{folder / name}.close();
    std::filesystem::resize_file(folder / name, 300 << 20);
  };
  CHECK(initial_merge(folder / "missing") == small_merge);
  add_file("1.sst");
  add_file("2.blob");
  CHECK(initial_merge(folder / ".") == small_merge);
  add_file("3.sst");
  CHECK(initial_merge(folder / ".") == large_merge);
}

TEST_CASE("a return to small merges empties level 0 without another write") {
  const scratch folder;
  rocksdb::DB* opened = nullptr;
  const auto options =
    rocks_options(make_shared_resources(8 << 20, 32 << 20, 300));
  REQUIRE(rocksdb::DB::Open(options, folder / "a", &opened).ok());
  const std::unique_ptr<rocksdb::DB> db{opened};
  const auto level0_files = [&] {
    return merge_conditions_of(*db).level0_files;
  };

  set_merge(*db, large_merge);
  for (int file = 1; file < large_merge.files; ++file) {
    REQUIRE(db->Put({}, "k", "v").ok());
    REQUIRE(db->Flush({}).ok());
    REQUIRE(level0_files() == file);
  }
  const auto conditions = merge_conditions_of(*db);
  CHECK(conditions.table_bytes > 0);
  CHECK(conditions.free_bytes > 0);
  CHECK(conditions.open_files_max == 300);

  set_merge(*db, choose_merge(conditions));
  CHECK(eventually([&] { return level0_files() == 0; }));
}

} // namespace level0_merge_test
