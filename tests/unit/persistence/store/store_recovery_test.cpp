// A store that opens after a power loss, and waits for the Raft log before it
// gives up anything.

#include "persistence/store/rocks/rocks_manifest.hpp"
#include "store_harness.hpp"
#include "tests/support/file_contents.hpp"

#include <fstream>
#include <map>

namespace store_recovery_test {

using namespace store_test;
using queen::test::file_contents;
namespace fs = std::filesystem;

namespace {

/// A closed store with the row "old" in one table and "new" in the next.
struct flushed_twice {
  flushed_twice() {
    const auto opened = world.open("a");
    put(*opened, "old", std::string(1000, 'o'));
    REQUIRE(opened->flush());
    const auto current = file_contents(directory + "/CURRENT");
    manifest_path = directory + "/" + current.substr(0, current.size() - 1);
    last_record = fs::file_size(manifest_path);
    // The record names this key, and so spans several sectors.
    put(*opened, "new", "n");
    put(*opened, std::string(1500, 'z'), "z");
    REQUIRE(opened->flush());
    manifest = file_contents(manifest_path);
  }

  result<std::unique_ptr<store>> reopen() const {
    std::ofstream{manifest_path, std::ios::binary} << manifest;
    return open_rocks_store(directory, make_shared_resources(1 << 20, 1 << 20),
                            store_recovery::from_log);
  }
  /// Zeroes the nth sector that the last record has bytes in.
  void lose_sector(size_t number) {
    const auto start = (last_record / 512 + number) * 512;
    for (auto at = std::max(start, last_record);
         at < std::min(start + 512, manifest.size()); ++at)
      manifest[at] = 0;
  }
  std::map<std::string, std::string> files() const {
    std::ofstream{manifest_path, std::ios::binary} << manifest;
    std::map<std::string, std::string> out;
    for (const auto& entry :
         fs::recursive_directory_iterator{world.directory("")})
      out[entry.path()] =
        entry.is_directory() ? "" : file_contents(entry.path());
    return out;
  }

  rocks_world world;
  const std::string directory = world.directory("a");
  std::string manifest_path, manifest;
  size_t last_record = 0;
};

} // namespace

TEST_CASE("a torn last manifest record is cut if the log covers it") {
  flushed_twice torn;
  torn.lose_sector(GENERATE(0U, 1U, 2U));
  {
    const auto opened = torn.reopen();
    REQUIRE(opened);
    auto& recovered = **opened;
    CHECK(get(recovered, "old") == std::string(1000, 'o'));
    CHECK(get(recovered, "new") == "(none)");
    CHECK(recovered.verify());
    const auto notice = recovered.confirm_recovery(true);
    REQUIRE(notice);
    CHECK(notice->value_or("").find(torn.manifest_path) != std::string::npos);
    put(recovered, "new", "replayed");
  }
  CHECK_FALSE(fs::exists(torn.directory + ".trial"));
  const auto again = torn.world.open("a");
  CHECK(get(*again, "old") == std::string(1000, 'o'));
  CHECK(get(*again, "new") == "replayed");
}

TEST_CASE("no file changes if the boot is refused after a torn write") {
  flushed_twice torn;
  const bool unfinished = GENERATE(false, true);
  if (unfinished)
    torn.manifest.resize(torn.last_record + 10);
  else
    torn.manifest.back() ^= 1;
  const auto before = torn.files();
  {
    const auto opened = torn.reopen();
    REQUIRE(opened);
    if (!unfinished) {
      const auto confirmed = (*opened)->confirm_recovery(false);
      REQUIRE_FALSE(confirmed);
      CHECK(confirmed.reason().code == errc::damaged);
    }
    CHECK((*opened)->flush());
  }
  CHECK(file_contents(torn.manifest_path) == torn.manifest);
  CHECK(torn.files() == before);
}

TEST_CASE("a write that never reached its length needs no proof") {
  flushed_twice torn;
  torn.manifest.resize(torn.last_record + GENERATE(3U, 7U, 600U));
  const auto opened = torn.reopen();
  REQUIRE(opened);
  CHECK((*opened)->confirm_recovery(false));
  CHECK(get(**opened, "old") == std::string(1000, 'o'));
}

TEST_CASE("a manifest is not cut if that would not give a whole store") {
  flushed_twice torn;
  SECTION("an intact record follows the bad one") {
    torn.manifest[torn.last_record - 1] ^= 1;
  }
  SECTION("a file of the earlier state is gone") {
    torn.manifest.back() ^= 1;
    const auto extension = GENERATE(".sst", ".blob");
    for (const auto& [path, content] : torn.files())
      if (path.ends_with(extension))
        fs::remove(path);
  }
  const auto before = torn.files();
  const auto opened = torn.reopen();
  REQUIRE_FALSE(opened);
  CHECK(opened.reason().code == errc::damaged);
  CHECK(torn.files() == before);
}

TEST_CASE("a copy with a torn manifest is corrupt, because no log covers it") {
  flushed_twice torn;
  torn.lose_sector(GENERATE(0U, 1U));
  std::ofstream{torn.manifest_path, std::ios::binary} << torn.manifest;
  const auto opened =
    open_rocks_store(torn.directory, make_shared_resources(1 << 20, 1 << 20));
  REQUIRE_FALSE(opened);
  CHECK(opened.reason().code == errc::damaged);
}

TEST_CASE("a manifest of several blocks has no tail while it is intact") {
  flushed_twice large;
  const auto opened = large.world.open("a");
  for (char letter = 'a'; letter < 'e'; ++letter) {
    put(*opened, std::string(20'000, letter), "");
    REQUIRE(opened->flush());
  }
  const auto tail = read_manifest_tail(large.directory);
  REQUIRE(tail);
  CHECK_FALSE(*tail);
}

TEST_CASE("a store that cannot reopen keeps its rows, and closes normally") {
  rocks_world world;
  {
    write_behind rows{world.open("a"), 1 << 20};
    const auto reader = rows.scan("", ""); // keeps the database locked
    put(rows, "key", "value");
    CHECK_FALSE(rows.flush_unlogged());
    CHECK(rows.flush());
  }
  CHECK(get(*world.open("a"), "key") == "value");
}

TEST_CASE("a replaced store stays until the log has accepted its successor") {
  flushed_twice replaced;
  fs::copy(replaced.directory, replaced.directory + ".1");
  fs::remove(replaced.directory + ".1/IDENTITY"); // as in a new snapshot
  const auto opened = replaced.reopen();
  REQUIRE(opened);
  CHECK(fs::exists(replaced.directory));
  REQUIRE((*opened)->confirm_recovery(false));
  CHECK_FALSE(fs::exists(replaced.directory));
}

TEST_CASE("a directory that is no store never replaces one") {
  flushed_twice kept;
  fs::create_directory(kept.directory + ".20260731");
  const auto before = kept.files();
  const auto opened = kept.reopen();
  REQUIRE_FALSE(opened);
  CHECK(opened.reason().code == errc::recovery_needed);
  CHECK(kept.files() == before);
}

} // namespace store_recovery_test
