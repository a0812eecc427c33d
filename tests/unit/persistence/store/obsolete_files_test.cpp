#include "persistence/store/rocks/rocks_database.hpp"
#include "tests/unit/persistence/store/background_work.hpp"
#include "tests/unit/persistence/store/store_harness.hpp"

#include <catch2/catch.hpp>
#include <rocksdb/cache.h>
#include <rocksdb/memory_allocator.h>

namespace obsolete_files_test {

using namespace store_test;

/// Runs a function in the middle of this thread's next read of a file.
struct interrupting_allocator final : rocksdb::MemoryAllocator {
  static inline thread_local std::function<void()> interruption;

  const char* Name() const override { return "interrupting_allocator"; }
  void* Allocate(size_t size) override {
    if (interruption)
      std::thread{std::exchange(interruption, nullptr)}.join();
    return ::operator new(size);
  }
  void Deallocate(void* memory) override { ::operator delete(memory); }
};

TEST_CASE(
  "an idle store removes files that a lookup used during a compaction") {
  const scratch folder;
  auto shared = make_shared_resources(8 << 20, 32 << 20);
  rocksdb::LRUCacheOptions cache;
  cache.capacity = 8 << 20;
  cache.memory_allocator = std::make_shared<interrupting_allocator>();
  shared.block_cache = rocksdb::NewLRUCache(cache);
  const auto opened = open_rocks_database(folder / "a", shared);
  REQUIRE(opened);
  auto& db = **opened;
  REQUIRE(db->Put({}, "a1", std::string(1000, 'x')).ok());
  REQUIRE(db.flush());
  const auto has_blob_file = [&] {
    const std::filesystem::directory_iterator files{folder / "a"};
    return std::any_of(begin(files), end(files), [](const auto& file) {
      return file.path().extension() == ".blob";
    });
  };

  rocksdb::CompactRangeOptions rewrite;
  rewrite.bottommost_level_compaction =
    rocksdb::BottommostLevelCompaction::kForce;
  bool outlived_compaction = false;
  interrupting_allocator::interruption = [&] {
    outlived_compaction = db->Delete({}, "a1").ok() &&
                          db->CompactRange(rewrite, nullptr, nullptr).ok() &&
                          has_blob_file();
  };
  std::string value;
  REQUIRE(db->Get({}, "a1", &value).ok());
  REQUIRE(outlived_compaction);
  db.reclaim({"a", "b", 1000});
  CHECK(eventually([&] { return !has_blob_file(); }));
}

} // namespace obsolete_files_test
