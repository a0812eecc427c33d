// What a backup holds becomes the data of a new cluster: whole, with nothing
// that it must not share with the old one, or not at all.

#include "actors/backup/frozen_store.hpp"
#include "actors/backup/new_life.hpp"
#include "actors/backup/restore.hpp"
#include "actors/backup/store_copier.hpp"
#include "actors/kv/kv_state.hpp"
#include "persistence/directory_format.hpp"
#include "persistence/simulated_disk.hpp"
#include "tests/unit/actors/committed.hpp"

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;
using persistence::backup_manifest;
using persistence::simulated_disk;

namespace {

constexpr time_us today = 1'780'000'000'000'000;

struct still_time : environment {
  uint64_t last = 0;
  int64_t wall_us() override { return today; }
  int64_t steady_us() override { return 1; }
  uint64_t random() override { return ++last; }
  bool threads() const override { return false; }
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
    frozen_store frozen{disk, "copies/frozen"};
    REQUIRE(frozen.make(**store, open_));
    CHECK(frozen.index() == 2);
    REQUIRE(disk.make_directory("/backup"));
    store_copier copier{
      {disk, frozen.directory()}, {disk, "/backup/group-0"}, 100};
    REQUIRE(copier.begin(frozen.files()));
    auto all = copier.go_on();
    while (all && !*all)
      all = copier.go_on();
    REQUIRE(all);
    backup_manifest what;
    what.version = "0.4.0";
    what.level = frozen.level();
    what.groups = {{frozen.index(), copier.copied()}};
    REQUIRE(persistence::replace_whole(
      disk, "/backup", backup_manifest::file_name, encode(what)));
    REQUIRE(disk.sync_directory("/backup"));
  }

  result<backup_manifest> restore() {
    restore_wiring with;
    with.env = &env;
    with.from = with.to = &disk;
    with.open_store = open_;
    with.log.segment_bytes = 4 * persistence::unbuffered_block;
    return actors::restore(with, "/backup", "/data");
  }
  std::unique_ptr<persistence::store> restored() {
    return std::move(*open_("/data/group-0"));
  }
  std::vector<std::string> data() { return *disk.list("/data"); }

  simulated_disk disk;
  still_time env;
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
  machine at{{key_at(57), name_cluster{test::uuid_of(1)}}};
  REQUIRE(at.restore());
  auto store = at.restored();
  applier_state state{*store};
  REQUIRE(state.load());
  CHECK(state.applied_index() == 2);
  CHECK(state.applied_term() == 4);
  CHECK_FALSE(state.members()->has_value());
  auto cluster = cluster_of(*store);
  REQUIRE(cluster);
  CHECK_FALSE(cluster->nil());
  CHECK(*cluster != test::uuid_of(1));
  persistence::directory_format format{at.disk, "/data"};
  CHECK(*format.load());
  CHECK(format.groups() == 1);
  CHECK(format.cluster() == to_string(*cluster));
}

TEST_CASE("a backup of the first format level gets an identity, too") {
  machine at{{key_at(57)}};
  REQUIRE(at.restore());
  auto store = at.restored();
  CHECK_FALSE(cluster_of(*store)->nil());
  applier_state state{*store};
  REQUIRE(state.load());
  CHECK(state.level() == identity_level);
}

TEST_CASE("versions go on above all that the old cluster can have given") {
  machine at{{key_at(57)}};
  REQUIRE(at.restore());
  auto store = at.restored();
  CHECK(stored_version(*store, default_tenant()) == today);
  // Its first lock may have been taken after the backup.
  CHECK(stored_version(*store, test::uuid_of(9)) == today);
  CHECK(decode_kv(*store->get(key::kv(default_tenant(), "n", "k")))->version ==
        57);
}

TEST_CASE("versions go on where the clock of the restoring machine is wrong") {
  machine at{{key_at(today + 5)}};
  REQUIRE(at.restore());
  CHECK(stored_version(*at.restored(), default_tenant()) == today + 6);
}

TEST_CASE("a backup that is not as it was written is refused by name") {
  machine at{{key_at(57)}};
  auto refused = [&](const std::string& name) {
    auto got = at.restore();
    REQUIRE_FALSE(got);
    INFO(got.reason().detail);
    CHECK(got.reason().code == errc::damaged);
    CHECK(got.reason().detail.find(name) != std::string::npos);
    CHECK(at.data().empty());
  };
  const std::string rows = "/backup/group-0/rows";
  SECTION("one byte is wrong") {
    at.disk.bytes(rows)->back() ^= 1;
    refused(rows + " is damaged");
  }
  SECTION("a file is shorter") {
    at.disk.bytes(rows)->pop_back();
    refused(rows + " is damaged");
  }
  SECTION("a file is missing") {
    REQUIRE(at.disk.remove(rows));
    refused("missing: group-0/rows");
  }
  SECTION("a file has another name") {
    REQUIRE(at.disk.rename(rows, "/backup/group-0/row"));
    refused("missing: group-0/rows; not in its manifest: group-0/row");
  }
  SECTION("a file was added") {
    REQUIRE(at.disk.create("/backup/notes", persistence::buffering::system));
    refused("not in its manifest: notes");
  }
  SECTION("the manifest is damaged") {
    at.disk.bytes("/backup/MANIFEST.json")->at(20) ^= 1;
    refused("/backup/MANIFEST.json");
  }
  SECTION("there is no manifest") {
    REQUIRE(at.disk.remove("/backup/MANIFEST.json"));
    refused("/backup has no MANIFEST.json");
  }
}

TEST_CASE("a directory that has something is left alone") {
  machine at{{key_at(57)}};
  REQUIRE(at.disk.make_directory("/data"));
  REQUIRE(at.disk.create("/data/mine", persistence::buffering::system));
  auto got = at.restore();
  REQUIRE_FALSE(got);
  CHECK(got.reason().detail.find("mine is there") != std::string::npos);
  CHECK(at.data() == std::vector<std::string>{"mine"});
}

TEST_CASE("a restore that fails leaves an empty directory") {
  machine at{{key_at(57)}};
  at.stores_open = false;
  CHECK_FALSE(at.restore());
  at.stores_open = true;
  CHECK(at.data().empty());
  CHECK(at.restore());
}

TEST_CASE("a power cut leaves the whole data, or a directory that no node "
          "boots from") {
  uint64_t unfinished = 0;
  for (uint64_t after = 0;; ++after) {
    INFO("after " << after << " operations");
    machine at{{key_at(57)}};
    at.disk.fail_from(at.disk.operations() + after);
    auto done = at.restore();
    at.disk.crash(after);
    persistence::directory_format format{at.disk, "/data"};
    auto there = format.load();
    REQUIRE(there);
    if (!*there) {
      // Nothing but the beginning of FORMAT itself.
      for (auto& name : at.data())
        REQUIRE(name == "FORMAT.new");
    } else if (format.groups() == 0) {
      ++unfinished;
    } else {
      CHECK(stored_version(*at.restored(), default_tenant()) == today);
      CHECK_FALSE(at.disk.list("/data/log")->empty());
    }
    if (done) {
      REQUIRE(*there);
      REQUIRE(format.groups() == 1);
      break;
    }
  }
  CHECK(unfinished > 10);
}
