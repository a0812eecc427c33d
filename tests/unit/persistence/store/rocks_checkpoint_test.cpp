#include "persistence/store/rocks/rocks_checkpoint.hpp"

#include "open_database.hpp"

#include <rocksdb/utilities/checkpoint.h>

#include <future>
#include <map>

namespace rocks_checkpoint_test {

using namespace store_test;

void flush_row(rocksdb::DB& db, const std::string& value) {
  rocksdb::WriteOptions without_log;
  without_log.disableWAL = true;
  REQUIRE(db.Put(without_log, "k", value).ok());
  REQUIRE(db.Flush({}).ok());
}

std::map<std::string, uint64_t> file_sizes(const std::string& directory) {
  std::map<std::string, uint64_t> out;
  for (const auto& file : std::filesystem::directory_iterator{directory})
    out[file.path().filename()] = file.file_size();
  return out;
}

TEST_CASE("a checkpoint has the files of RocksDB's own, and no later change") {
  const scratch folder;
  const auto db = open_database(folder / "a");
  flush_row(*db, std::string(1000, 'x')); // in a blob file
  rocksdb::Checkpoint* created = nullptr;
  REQUIRE(rocksdb::Checkpoint::Create(db.get(), &created).ok());
  const std::unique_ptr<rocksdb::Checkpoint> reference{created};
  REQUIRE(reference->CreateCheckpoint(folder / "reference", UINT64_MAX).ok());
  REQUIRE(create_rocks_checkpoint(*db, folder / "copy").ok());
  flush_row(*db, "later");

  auto expected = file_sizes(folder / "reference");
  std::erase_if(expected, [](const auto& file) {
    return file.first.ends_with(".log") && file.second == 0;
  });
  CHECK(file_sizes(folder / "copy") == expected);
}

/// Runs a function in the middle of this thread's next removal of tables.
struct interrupting_listener final : rocksdb::EventListener {
  static inline thread_local std::function<void()> interruption;

  void OnTableFileDeleted(const rocksdb::TableFileDeletionInfo&) override {
    if (interruption)
      std::exchange(interruption, nullptr)();
  }
};

TEST_CASE("a checkpoint does not wait for an iterator that is closing") {
  const scratch folder;
  const auto db =
    open_database(folder / "a", {std::make_shared<interrupting_listener>()});
  flush_row(*db, "old");
  std::unique_ptr<rocksdb::Iterator> last_reader{db->NewIterator({})};
  flush_row(*db, "new");
  rocksdb::CompactRangeOptions rewrite;
  rewrite.bottommost_level_compaction =
    rocksdb::BottommostLevelCompaction::kForce;
  REQUIRE(db->CompactRange(rewrite, nullptr, nullptr).ok());
  REQUIRE(db->PauseBackgroundWork().ok()); // leaves the removal to the reader

  std::future<rocksdb::Status> copied;
  auto meanwhile = std::future_status::timeout;
  interrupting_listener::interruption = [&] {
    copied = std::async(std::launch::async, [&] {
      return create_rocks_checkpoint(*db, folder / "copy");
    });
    meanwhile = copied.wait_for(std::chrono::seconds{60});
  };
  last_reader.reset();
  interrupting_listener::interruption = nullptr;
  REQUIRE(db->ContinueBackgroundWork().ok());
  REQUIRE(copied.valid());
  REQUIRE(meanwhile == std::future_status::ready);
  REQUIRE(copied.get().ok());
  std::string value;
  REQUIRE(open_database(folder / "copy")->Get({}, "k", &value).ok());
  CHECK(value == "new");
}

} // namespace rocks_checkpoint_test
