// The size of level 0's merges, and its change in an open database.

#include "persistence/store/rocks/level0_merge.hpp"
#include "persistence/store/rocks/rocks_options.hpp"

#include "background_work.hpp"
#include "open_database.hpp"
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

TEST_CASE("a nearly full disk keeps the size of the merges") {
  constexpr uint64_t gib = 1 << 30;
  const uint64_t table_bytes = GENERATE(as<uint64_t>{}, 400 << 20, 1 << 30);
  const int open_files = GENERATE(100, 256);
  for (const auto& current : {small_merge, large_merge}) {
    CHECK(choose_merge({table_bytes, 2 * gib - 1, open_files, current}) ==
          current);
    CHECK(choose_merge({table_bytes, 2 * gib, open_files, current}) ==
          small_merge);
  }
}

TEST_CASE("a store records the size of its merges") {
  const scratch folder;
  CHECK(last_merge(folder / "a") == small_merge);
  const auto db = open_database(folder / "a");
  for (const auto& merge : {small_merge, large_merge, small_merge}) {
    set_merge(*db, merge);
    CHECK(merge_conditions_of(*db).current == merge);
    CHECK(last_merge(folder / "a") == merge);
  }
}

TEST_CASE("without a record, a store with large tables gets large merges") {
  const scratch folder;
  const auto add_file = [&](const char* name, uint64_t bytes = 300 << 20) {
    std::ofstream{folder / name}.close();
    std::filesystem::resize_file(folder / name, bytes);
  };
  add_file("1.sst");
  add_file("2.blob");
  CHECK(last_merge(folder / ".") == small_merge);
  add_file("3.sst");
  CHECK(last_merge(folder / ".") == large_merge);
  add_file("OPTIONS-000004", 0);
  CHECK(last_merge(folder / ".") == large_merge);
  std::ofstream{folder / "OPTIONS-000005"}
    << "  level0_file_num_compaction_trigger=4\n";
  CHECK(last_merge(folder / ".") == small_merge);
}

TEST_CASE("a return to small merges empties level 0 without another write") {
  const scratch folder;
  const auto db = open_database(folder / "a");
  const auto level0_files = [&] {
    std::string files;
    db->GetProperty(rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0",
                    &files);
    return std::stoi(files);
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
