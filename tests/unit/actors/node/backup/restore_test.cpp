// A restore creates a complete cluster with a new identity, or nothing.

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/meta_rows.hpp"
#include "actors/kv/kv_state.hpp"
#include "actors/node/backup/restore.hpp"
#include "actors/node/backup/restore_identity.hpp"
#include "actors/node/backup/store_checkpoint.hpp"
#include "actors/node/backup/store_copier.hpp"
#include "actors/replication/applier/version_gap.hpp"
#include "persistence/directory_format.hpp"
#include "tests/support/simulated_disk.hpp"
#include "tests/unit/actors/committed.hpp"

namespace restore_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;
using persistence::backup_manifest;
using persistence::simulated_disk;

namespace {

constexpr time_us today = 1'780'000'000'000'000;

struct fixed_clock : environment {
  uint64_t last = 0;
  int64_t wall_us() override { return today; }
  int64_t steady_us() override { return 1; }
  uint64_t random() override { return ++last; }
  bool has_threads() const override { return false; }
};

/// A machine with a store, and a backup of it in /backup.
class machine {
public:
  explicit machine(std::vector<effect> effects) {
    auto store = open_("live");
    REQUIRE(store);
    applier_state state{**store};
    REQUIRE(state.load());
    state.put_members(1, 4, "three of them");
    log_entry entry{today - 1000, {}, std::move(effects)};
    entry.level = level_needed(entry);
    REQUIRE(state.apply(2, 4, entry));
    REQUIRE(state.commit());
    store_checkpoint checkpoint{disk, "copies/snapshots/to-0-group-0"};
    REQUIRE(checkpoint.create(**store, open_));
    CHECK(checkpoint.index() == 2);
    REQUIRE(disk.make_directory("/backup"));
    store_copier copier{
      {disk, checkpoint.directory()}, {disk, "/backup/group-0"}, 100};
    REQUIRE(copier.begin(checkpoint.files()));
    auto finished = copier.step();
    while (finished && !*finished)
      finished = copier.step();
    REQUIRE(finished);
    backup_manifest manifest;
    manifest.version = "0.4.0";
    manifest.level = checkpoint.level();
    manifest.groups = {{checkpoint.index(), copier.copied()}};
    REQUIRE(persistence::replace_file(
      disk, "/backup", backup_manifest::file_name, encode(manifest)));
    REQUIRE(disk.sync_directory("/backup"));
  }

  result<backup_manifest> restore() {
    restore_wiring wiring;
    wiring.env = &env;
    wiring.source = wiring.target = &disk;
    wiring.open_store = open_;
    wiring.log.segment_bytes = 4 * persistence::unbuffered_block;
    return actors::restore(wiring, "/backup", "/data");
  }
  std::unique_ptr<persistence::store> restored() {
    return std::move(*open_("/data/group-0"));
  }
  std::vector<std::string> data() { return *disk.list("/data"); }

  simulated_disk disk;
  fixed_clock env;
  bool stores_open = true;

private:
  std::shared_ptr<persistence::memory_volume> volume_ =
    std::make_shared<persistence::memory_volume>(&disk);
  store_opener open_ = [this](const std::string& directory)
    -> result<std::unique_ptr<persistence::store>> {
    if (!stores_open)
      return error{errc::io_failed, "too many open files"};
    return persistence::open_memory_store(volume_, directory);
  };
};

effect key_at(version_t version) {
  return put_kv{default_tenant(), "n", "k", slice::own("1"), version};
}

} // namespace

TEST_CASE("a restored group is a cluster of one with another identity") {
  machine host{{key_at(57), name_cluster{test::uuid_of(1)}}};
  REQUIRE(host.restore());
  auto store = host.restored();
  applier_state state{*store};
  REQUIRE(state.load());
  CHECK(state.applied_index() == 2);
  CHECK(state.applied_term() == 4);
  CHECK_FALSE(state.members()->has_value());
  auto cluster = cluster_of(*store);
  REQUIRE(cluster);
  CHECK_FALSE(cluster->nil());
  CHECK(*cluster != test::uuid_of(1));
  persistence::directory_format format{host.disk, "/data"};
  CHECK(*format.load());
  CHECK(format.groups() == 1);
  CHECK(format.cluster() == to_string(*cluster));
}

TEST_CASE("a backup of the first format level gets an identity, too") {
  machine host{{key_at(57)}};
  REQUIRE(host.restore());
  auto store = host.restored();
  CHECK_FALSE(cluster_of(*store)->nil());
  applier_state state{*store};
  REQUIRE(state.load());
  CHECK(state.level() == applies_from::cluster_identity);
}

TEST_CASE("restored versions exceed any that the old cluster can have issued") {
  machine host{{key_at(57)}};
  REQUIRE(host.restore());
  auto store = host.restored();
  CHECK(stored_version(*store, default_tenant()) == today);
  // Its first lock may have been taken after the backup.
  CHECK(stored_version(*store, test::uuid_of(9)) == today);
  CHECK(decode_kv(*store->get(key::kv(default_tenant(), "n", "k")))->version ==
        57);
}

TEST_CASE("restored versions leave a gap even if the clock is behind") {
  machine host{{key_at(today + 5)}};
  REQUIRE(host.restore());
  CHECK(stored_version(*host.restored(), default_tenant()) ==
        today + 5 + version_gap_min + 1000);
}

TEST_CASE("versions that began ahead stay ahead once the clock passes them") {
  constexpr time_us lead = 1'000'000'000;
  machine host{{key_at(57)}};
  REQUIRE(host.restore());
  const auto store = host.restored();
  const auto batch = store->new_batch();
  batch->put(key::meta(restored_at_row), encode_number(today - lead));
  REQUIRE(store->write(*batch));
  const auto first =
    reset_for_restore(*store, 0, {test::uuid_of(2), today + 9});
  REQUIRE(first);
  CHECK(*first == version_t{today + 9 + lead});
}

TEST_CASE("a modified backup is rejected with the name of the file") {
  machine host{{key_at(57)}};
  auto rejected = [&](const std::string& name, errc code = errc::damaged) {
    auto restored = host.restore();
    REQUIRE_FALSE(restored);
    INFO(restored.reason().detail);
    CHECK(restored.reason().code == code);
    CHECK(restored.reason().detail.find(name) != std::string::npos);
    CHECK(host.data().empty());
  };
  const std::string rows = "/backup/group-0/rows";
  SECTION("one byte is wrong") {
    host.disk.bytes(rows)->back() ^= 1;
    rejected(rows + " is corrupt");
  }
  SECTION("a file is shorter") {
    host.disk.bytes(rows)->pop_back();
    rejected(rows + " is corrupt");
  }
  SECTION("a file is missing") {
    REQUIRE(host.disk.remove(rows));
    rejected("missing: group-0/rows");
  }
  SECTION("a file has another name") {
    REQUIRE(host.disk.rename(rows, "/backup/group-0/row"));
    rejected("missing: group-0/rows; not in its manifest: group-0/row");
  }
  SECTION("a file was added") {
    REQUIRE(host.disk.create("/backup/notes", persistence::buffering::system));
    rejected("not in its manifest: notes", errc::recovery_needed);
  }
  SECTION("the manifest is corrupt") {
    host.disk.bytes("/backup/MANIFEST.json")->at(20) ^= 1;
    rejected("/backup/MANIFEST.json");
  }
  SECTION("there is no manifest") {
    REQUIRE(host.disk.remove("/backup/MANIFEST.json"));
    rejected("/backup has no MANIFEST.json", errc::recovery_needed);
  }
}

TEST_CASE("a non-empty directory is left untouched") {
  machine host{{key_at(57)}};
  REQUIRE(host.disk.make_directory("/data"));
  REQUIRE(host.disk.create("/data/mine", persistence::buffering::system));
  auto restored = host.restore();
  REQUIRE_FALSE(restored);
  CHECK(restored.reason().detail.find("contains mine") != std::string::npos);
  CHECK(host.data() == std::vector<std::string>{"mine"});
}

TEST_CASE("a restore that fails leaves an empty directory") {
  machine host{{key_at(57)}};
  host.stores_open = false;
  CHECK_FALSE(host.restore());
  host.stores_open = true;
  CHECK(host.data().empty());
  CHECK(host.restore());
}

TEST_CASE("a power cut leaves a complete directory or an unbootable one") {
  uint64_t unfinished = 0;
  for (uint64_t after = 0;; ++after) {
    INFO("after " << after << " operations");
    machine host{{key_at(57)}};
    host.disk.fail_from(host.disk.operations() + after);
    auto done = host.restore();
    host.disk.crash(after);
    persistence::directory_format format{host.disk, "/data"};
    auto exists = format.load();
    REQUIRE(exists);
    if (!*exists) {
      // Only the temporary file of FORMAT may exist.
      for (auto& name : host.data())
        REQUIRE(name == "FORMAT.new");
    } else if (format.groups() == 0) {
      ++unfinished;
    } else {
      CHECK(stored_version(*host.restored(), default_tenant()) == today);
      CHECK_FALSE(host.disk.list("/data/log")->empty());
    }
    if (done) {
      REQUIRE(*exists);
      REQUIRE(format.groups() == 1);
      break;
    }
  }
  CHECK(unfinished > 10);
}

} // namespace restore_test
