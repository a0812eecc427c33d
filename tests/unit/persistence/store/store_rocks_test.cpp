// What only a store on a real disk can do: come back after a close, and find
// its own damage.

#include "background_work.hpp"
#include "persistence/store/rocks/rocks_options.hpp"
#include "persistence/store/store.hpp"
#include "store_harness.hpp"

#include <rocksdb/db.h>
#include <rocksdb/statistics.h>

#include <chrono>
#include <fstream>
#include <regex>
#include <thread>

namespace store_rocks_test {

using namespace store_test;
namespace fs = std::filesystem;

namespace {

void flip(const fs::path& path, uint64_t offset, int mask = 0x10) {
  std::fstream file{path, std::ios::in | std::ios::out | std::ios::binary};
  file.seekg(static_cast<std::streamoff>(offset));
  char byte = 0;
  file.get(byte);
  file.seekp(static_cast<std::streamoff>(offset));
  file.put(static_cast<char>(byte ^ mask));
  REQUIRE(file.good());
}

/// The one file in `directory` whose name matches.
fs::path only(const std::string& directory, const std::string& pattern) {
  std::vector<fs::path> found;
  for (const auto& entry : fs::directory_iterator{directory})
    if (std::regex_match(entry.path().filename().string(), std::regex{pattern}))
      found.push_back(entry.path());
  REQUIRE(found.size() == 1);
  return found.front();
}

/// A closed store with 200 rows in one table.
void fill(rocks_world& w) {
  auto a = w.open("a");
  auto batch = a->new_batch();
  for (int i = 100; i < 300; ++i)
    batch->put("key" + std::to_string(i), std::string(40, 'a' + i % 26));
  batch->erase_range("key150", "key160");
  REQUIRE(a->write(*batch));
  REQUIRE(a->flush());
}

} // namespace

TEST_CASE("a closed store reopens with everything that was written") {
  rocks_world w;
  put(*w.open("a"), "k1", "never flushed by hand");
  CHECK(rows(*w.open("a")) == "k1=never flushed by hand ");
}

TEST_CASE("no write-ahead log grows beside the raft log") {
  rocks_world w;
  auto a = w.open("a");
  for (int i = 0; i < 100; ++i)
    put(*a, "k" + std::to_string(i), std::string(10'000, 'x'));
  for (const auto& entry : fs::directory_iterator{w.directory("a")})
    if (entry.path().extension() == ".log")
      CHECK(fs::file_size(entry.path()) == 0);
}

TEST_CASE("a sound store passes verification, also while it is written to") {
  rocks_world w;
  fill(w);
  auto a = w.open("a");
  CHECK(a->verify());
  put(*a, "more", "v");
  CHECK(a->verify());
}

TEST_CASE("verification finds a flip in any byte of a table and names it") {
  rocks_world w;
  fill(w);
  const auto table = only(w.directory("a"), ".*[.]sst");
  const auto size = fs::file_size(table);
  unsigned tried = 0;
  // 61 is prime to the block layout: the sample meets data, filter, index,
  // properties, range deletions, padding and footer.
  for (uint64_t offset = 0;
       offset<size; offset += offset + 200> size ? 7 : 61, ++tried) {
    flip(table, offset);
    INFO(table << " offset " << offset << " of " << size);
    auto opened = open_rocks_store(w.directory("a"),
                                   make_shared_resources(1 << 20, 1 << 20));
    auto found = opened ? (*opened)->verify() : result<void>{opened.reason()};
    if (opened)
      opened->reset();
    REQUIRE_FALSE(found);
    CHECK(found.reason().code == errc::damaged);
    INFO(found.reason().detail);
    CHECK(found.reason().detail.find(table.filename().string()) !=
          std::string::npos);
    flip(table, offset);
  }
  CHECK(tried > 40);
  CHECK(w.open("a")->verify());
}

TEST_CASE("a read that meets a damaged block is an error, not a wrong value") {
  rocks_world w;
  fill(w);
  flip(only(w.directory("a"), ".*[.]sst"), 20); // in the first data block
  auto a = w.open("a");
  std::vector<errc> reported;
  a->on_read_failure(
    [&](const error& reason) { reported.push_back(reason.code); });
  CHECK_THROWS_AS(a->get("key100"), read_failure);
  CHECK_THROWS_AS(a->read("key100"), read_failure);
  auto at = a->scan("", "");
  at->seek("");
  CHECK_THROWS_AS(at->valid(), read_failure);
  CHECK(reported == std::vector<errc>(3, errc::damaged));
}

TEST_CASE("a scrub names a file that became corrupt after the store opened") {
  rocks_world w;
  fill(w);
  const auto table = only(w.directory("a"), ".*[.]sst");
  auto a = w.open("a");
  std::string reported;
  a->on_read_failure([&](const error& reason) { reported = reason.detail; });
  const auto& files = *a;
  size_t scrubbed = 0;
  const auto count = [&](size_t bytes) {
    scrubbed += bytes;
    return true;
  };
  CHECK(files.scrub(count));
  CHECK(scrubbed >= fs::file_size(table));
  flip(table, 20);
  CHECK(files.scrub([](size_t) { return false; })); // cancelled
  CHECK_FALSE(files.scrub(count));
  CHECK(reported.find(table.filename().string()) != std::string::npos);
}

TEST_CASE("a missing table is found when the store is opened or verified") {
  rocks_world w;
  fill(w);
  const auto table = only(w.directory("a"), ".*[.]sst");
  fs::remove(table);
  auto opened =
    open_rocks_store(w.directory("a"), make_shared_resources(1 << 20, 1 << 20));
  REQUIRE_FALSE(opened);
  CHECK(opened.reason().code == errc::damaged);
  INFO(opened.reason().detail);
  CHECK(opened.reason().detail.find(table.filename().string()) !=
        std::string::npos);
}

TEST_CASE("a damaged CURRENT stops the open and names the directory") {
  rocks_world w;
  fill(w);
  const auto current = fs::path{w.directory("a")} / "CURRENT";
  for (uint64_t offset = 0; offset < fs::file_size(current); ++offset) {
    flip(current, offset);
    INFO("offset " << offset);
    auto opened = open_rocks_store(w.directory("a"),
                                   make_shared_resources(1 << 20, 1 << 20));
    REQUIRE_FALSE(opened);
    CHECK(opened.reason().code == errc::damaged);
    CHECK(opened.reason().detail.find(w.directory("a")) != std::string::npos);
    flip(current, offset);
  }
}

TEST_CASE("a missing CURRENT beside tables is damage, not a new store") {
  rocks_world w;
  fill(w);
  fs::remove(fs::path{w.directory("a")} / "CURRENT");
  auto opened =
    open_rocks_store(w.directory("a"), make_shared_resources(1 << 20, 1 << 20));
  REQUIRE_FALSE(opened);
  CHECK(opened.reason().code == errc::damaged);
  CHECK(opened.reason().detail.find("CURRENT") != std::string::npos);
}

TEST_CASE("a flip in the manifest never gives a store with other rows") {
  rocks_world w;
  fill(w);
  const auto whole = rows(*w.open("a"));
  const auto manifest = only(w.directory("a"), "MANIFEST-.*");
  const auto size = fs::file_size(manifest);
  for (uint64_t offset = 0; offset < size; offset += 3) {
    const auto trial = w.directory("trial");
    fs::remove_all(trial);
    fs::copy(w.directory("a"), trial);
    flip(fs::path{trial} / manifest.filename(), offset);
    INFO("offset " << offset << " of " << size);
    auto opened =
      open_rocks_store(trial, make_shared_resources(1 << 20, 1 << 20));
    if (opened) {
      CHECK(rows(**opened) == whole);
    } else {
      CHECK(opened.reason().code == errc::damaged);
      CHECK(opened.reason().detail.find(trial) != std::string::npos);
    }
  }
}

TEST_CASE(
  "a flip in a manifest record's header is not taken for a torn write") {
  rocks_world w;
  fill(w);
  auto a = w.open("a");
  const auto manifest = only(w.directory("a"), "MANIFEST-.*");
  const auto record = fs::file_size(manifest);
  put(*a, "newest", "v");
  REQUIRE(a->flush());
  a.reset();
  // RocksDB reads a larger length or a recyclable type as the end of the file.
  const auto [offset, mask] =
    GENERATE(std::pair{5U, 0x10}, std::pair{6U, 0x04});
  flip(manifest, record + offset, mask);
  const auto opened =
    open_rocks_store(w.directory("a"), make_shared_resources(1 << 20, 1 << 20));
  REQUIRE_FALSE(opened);
  CHECK(opened.reason().code == errc::damaged);
  flip(manifest, record + offset, mask);
  CHECK(get(*w.open("a"), "newest") == "v"); // no table was deleted
}

TEST_CASE("a store opens after a torn write to its manifest") {
  rocks_world w;
  fill(w);
  const auto whole = rows(*w.open("a"));
  auto a = w.open("a");
  const auto manifest = only(w.directory("a"), "MANIFEST-.*");
  const auto record = fs::file_size(manifest);
  put(*a, "newest", "v");
  REQUIRE(a->flush());
  a.reset();
  fs::resize_file(manifest, record + GENERATE(3U, 7U, 10U));
  CHECK(rows(*w.open("a")) == whole);
}

TEST_CASE("verification and a scrub find a flip in an open store's manifest") {
  rocks_world w;
  fill(w);
  auto a = w.open("a");
  const auto manifest = only(w.directory("a"), "MANIFEST-.*");
  std::vector<errc> reported;
  a->on_read_failure(
    [&](const error& reason) { reported.push_back(reason.code); });
  const auto& files = *a;
  for (uint64_t offset = 0; offset < fs::file_size(manifest); ++offset) {
    INFO("offset " << offset);
    flip(manifest, offset);
    CHECK_FALSE(a->verify());
    CHECK_FALSE(files.scrub([](size_t) { return true; }));
    CHECK(reported == std::vector<errc>(2, errc::damaged));
    reported.clear();
    flip(manifest, offset);
  }
  CHECK(a->verify());
}

TEST_CASE("a directory that cannot be made is an error with its name") {
  scratch dir;
  std::ofstream{dir / "file"} << "x";
  auto opened = open_rocks_store(dir / "file/store",
                                 make_shared_resources(1 << 20, 1 << 20));
  REQUIRE_FALSE(opened);
  CHECK(opened.reason().code == errc::io_failed);
  CHECK(opened.reason().detail.find("file/store") != std::string::npos);
}

TEST_CASE("a store that another process has open is refused as io_failed") {
  rocks_world w;
  auto a = w.open("a");
  auto second =
    open_rocks_store(w.directory("a"), make_shared_resources(1 << 20, 1 << 20));
  REQUIRE_FALSE(second);
  CHECK(second.reason().code == errc::io_failed);
}

TEST_CASE("stores of several groups share one cache and one memtable budget") {
  scratch dir;
  const auto shared = make_shared_resources(4 << 20, 1 << 20);
  auto a = open_rocks_store(dir / "a", shared);
  auto b = open_rocks_store(dir / "b", shared);
  REQUIRE(a);
  REQUIRE(b);
  // Forty times the budget: it is kept by flushing without being asked to, with
  // at most four memtables a store on their way to the disk. Writers are not
  // held up, so a burst runs ahead of the flushes; later writes bring it back.
  for (int i = 0; i < 400; ++i) {
    put(**a, "k" + std::to_string(i), std::string(50'000, 'x'));
    put(**b, "k" + std::to_string(i), std::string(50'000, 'y'));
  }
  auto unflushed = [&] {
    return (*a)->size().memtable_bytes + (*b)->size().memtable_bytes;
  };
  for (int i = 0; i < 3000 && unflushed() >= 16'000'000; ++i) {
    put(**a, "later", "x");
    put(**b, "later", "y");
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  CHECK(unflushed() < 16'000'000);
  CHECK(get(**a, "k0") == std::string(50'000, 'x'));
  CHECK(get(**b, "k0") == std::string(50'000, 'y'));
}

TEST_CASE("a key among very many is looked for without reading the disk") {
  rocks_world w;
  auto a = w.open("a");
  constexpr int keys = 600'000; // their filter is larger than a cache shard
  constexpr int tables = small_merge.files;
  for (int table = 0; table < tables; ++table) {
    auto batch = a->new_batch();
    for (int i = table; i < keys; i += tables)
      batch->put("key" + std::to_string(1'000'000 + i), "");
    REQUIRE(a->write(*batch));
    REQUIRE(a->flush());
  }
  auto merged = [&] {
    return std::count_if(
             fs::directory_iterator{w.directory("a")}, fs::directory_iterator{},
             [](auto& f) { return f.path().extension() == ".sst"; }) == 1;
  };
  REQUIRE(eventually(merged));
  const auto before = io_bytes("rchar:");
  constexpr uint64_t gets = 1000;
  for (uint64_t i = 0; i < gets; ++i)
    CHECK(get(*a, "key" + std::to_string(1'000'000 + i * 599) + "x") ==
          "(none)");
  CHECK(io_bytes("rchar:") - before < gets * 10'000);
}

TEST_CASE("a store's files are for their user alone, a copy's too") {
  rocks_world w;
  fill(w);
  {
    auto a = w.open("a");
    put(*a, "large", std::string(100'000, 'x'));
    REQUIRE(a->flush());
    REQUIRE(a->checkpoint(w.directory("copy")));
  }
  for (const auto& entry :
       fs::recursive_directory_iterator{fs::path{w.directory("")}}) {
    INFO(entry.path());
    CHECK((entry.status().permissions() &
           (fs::perms::group_all | fs::perms::others_all)) == fs::perms::none);
  }
}

TEST_CASE(
  "what was erased below a prefix leaves the disk, after a restart too") {
  rocks_world w;
  constexpr uint64_t megabyte = 1 << 20;
  auto a = w.open("a");
  std::string noise(megabyte, '\0');
  uint64_t random = 1;
  for (auto& byte : noise) // does not compress
    byte = static_cast<char>((random = random * 6364136223846793005 + 1) >> 56);
  for (int i = 100; i < 150; ++i) {
    noise[0] = static_cast<char>(i);
    put(*a, "gone" + std::to_string(i), noise);
  }
  REQUIRE(a->flush());
  put(*a, "kept", noise); // in a file of its own
  REQUIRE(a->flush());
  REQUIRE(a->size().disk_bytes > 50 * megabyte);
  auto batch = a->new_batch();
  batch->erase_range("gone", "gonf");
  REQUIRE(a->write(*batch));
  SECTION("by the next flush") {
    REQUIRE(a->flush());
  }
  SECTION("by the next start") {
    a.reset();
    a = w.open("a");
  }
  for (int i = 0; i < 1000 && a->size().disk_bytes > 10 * megabyte; ++i)
    std::this_thread::sleep_for(std::chrono::milliseconds{20});
  CHECK(a->size().disk_bytes < 10 * megabyte);
  CHECK(get(*a, "kept") == noise);
}

TEST_CASE("a scan does not seek past a row that is in every file of level 0") {
  rocks_world world;
  auto options = rocks_options(make_shared_resources(1 << 20, 8 << 20));
  options.statistics = rocksdb::CreateDBStatistics();
  rocksdb::DB* opened = nullptr;
  REQUIRE(rocksdb::DB::Open(options, world.directory("a"), &opened).ok());
  const std::unique_ptr<rocksdb::DB> db{opened};
  for (int file = 1; file < small_merge.files; ++file) {
    REQUIRE(db->Put({}, "cursor", std::to_string(file)).ok());
    REQUIRE(db->Flush({}).ok());
  }
  const std::unique_ptr<rocksdb::Iterator> rows{db->NewIterator({})};
  rows->SeekToFirst();
  REQUIRE(rows->Valid());
  rows->Next();
  CHECK(options.statistics->getTickerCount(
          rocksdb::NUMBER_OF_RESEEKS_IN_ITERATION) == 0);
}

} // namespace store_rocks_test
