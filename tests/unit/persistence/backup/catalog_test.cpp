#include "persistence/backup/ownership.hpp"
#include "tests/support/simulated_disk.hpp"

#include <catch2/catch.hpp>

namespace catalog_test {

using namespace queen;
using namespace queen::persistence;

namespace {

backup_manifest manifest_of(std::string cluster) {
  backup_manifest out;
  out.node = 1;
  out.cluster = std::move(cluster);
  return out;
}

result<void> write_backup(disk& storage) {
  auto manifest = manifest_of("ours");
  TRY(storage.make_directory("/backups/one"));
  TRY(begin_backup(storage, "/backups/one", manifest));
  TRY(storage.make_directory("/backups/one/group-0"));
  TRY(replace_file(storage, "/backups/one/group-0", "rows", "12"));
  manifest.groups = {{7, {{"rows", 2, ""}}}};
  return complete_backup(storage, "/backups/one", manifest);
}

catalog_entry entry_of(std::string cluster) {
  return {"one", manifest_of(cluster), backup_owner{cluster, 1}};
}

} // namespace

TEST_CASE("a backup names its owner wherever a power loss interrupts its "
          "creation or removal") {
  bool finished = false;
  for (uint64_t operation = 1; !finished; ++operation) {
    REQUIRE(operation < 200);
    for (uint64_t seed = 0; seed < 8; ++seed) {
      INFO("operation " << operation << ", seed " << seed);
      simulated_disk storage;
      REQUIRE(storage.make_directory("/backups"));
      storage.fail_from(storage.operations() + operation);
      finished =
        write_backup(storage) && remove_backup(storage, "/backups/one");
      storage.crash(seed);
      const auto backups = list_backups(storage, "/backups");
      REQUIRE(backups);
      for (const auto& backup : *backups) {
        CHECK_FALSE(is_foreign(backup, "ours", {}));
        if (backup.manifest)
          CHECK(verify_backup_sizes(storage, "/backups/one", *backup.manifest));
      }
    }
  }
}

TEST_CASE("a backup with a corrupt manifest has no known owner") {
  simulated_disk storage;
  REQUIRE(write_backup(storage));
  storage.bytes("/backups/one/MANIFEST.json")->at(20) ^= 1;
  CHECK(is_foreign(read_catalog_entry(storage, "/backups/one", "one"), "ours",
                   {{"one"}}));
}

TEST_CASE("clearing a backup leaves the files of others") {
  simulated_disk storage;
  REQUIRE(write_backup(storage));
  REQUIRE(replace_file(storage, "/backups/one", "notes", "mine"));
  REQUIRE(clear_backup(storage, "/backups/one"));
  CHECK(*storage.list("/backups/one") == std::vector<std::string>{"notes"});
}

TEST_CASE("clearing an interrupted backup leaves foreign files in its groups") {
  simulated_disk storage;
  auto mark = manifest_of("ours");
  std::vector<std::string> foreign{"copy.log", "notes"};
  if (GENERATE(false, true)) {
    mark.groups = {{7, {{"000012.sst", 2, ""}, {"CURRENT", 2, ""}}}};
    foreign.insert(foreign.begin(), "000013.sst");
  }
  const std::string group = "/backups/one/group-0";
  REQUIRE(storage.make_directory("/backups/one"));
  REQUIRE(begin_backup(storage, "/backups/one", mark));
  REQUIRE(storage.make_directory(group));
  for (const auto* name : {"000012.sst", "CURRENT"})
    REQUIRE(replace_file(storage, group, name, "12"));
  for (const auto& name : foreign)
    REQUIRE(replace_file(storage, group, name, "mine"));
  REQUIRE(remove_backup(storage, "/backups/one"));
  CHECK(*storage.list(group) == foreign);
}

TEST_CASE(
  "a backup is foreign unless its cluster or the records say otherwise") {
  const backup_records wrote{{"one"}, {}}, kept{{}, {"one"}};
  CHECK_FALSE(is_foreign(entry_of("ours"), "ours", {}));
  CHECK(is_foreign(entry_of("ours"), "ours", kept));
  CHECK(is_foreign(entry_of("theirs"), "ours", wrote));
  CHECK(is_foreign(entry_of("theirs"), "", wrote));
  for (const auto* cluster : {"ours", ""}) {
    CHECK(is_foreign(entry_of(""), cluster, {}));
    CHECK_FALSE(is_foreign(entry_of(""), cluster, wrote));
  }
}

TEST_CASE("a backup is ahead if any one of its groups is") {
  backup_manifest manifest;
  manifest.groups = {{7, {}}, {3, {}}};
  CHECK_FALSE(is_ahead(manifest, {7, 3}));
  CHECK(is_ahead(manifest, {100, 2}));
  CHECK(is_ahead(manifest, {7}));
}

TEST_CASE(
  "backup records survive a round trip, and invalid ones are an error") {
  simulated_disk storage;
  REQUIRE(storage.make_directory("/data"));
  CHECK(*load_backup_records(storage, "/data") == backup_records{});
  const backup_records records{{"a", "b"}, {"c"}};
  REQUIRE(save_backup_records(storage, "/data", records));
  CHECK(*load_backup_records(storage, "/data") == records);
  storage.bytes("/data/BACKUPS")->front() ^= 1;
  CHECK_FALSE(load_backup_records(storage, "/data"));
}

} // namespace catalog_test
