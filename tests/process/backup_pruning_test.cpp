// Which of the backups in its directory a node removes, and which it must keep.

#include "tests/process/backups.hpp"
#include "tests/support/cluster.hpp"

#include <catch2/catch.hpp>

#include <filesystem>
#include <fstream>
#include <set>

namespace backup_pruning_test {

using namespace queen::test;
namespace fs = std::filesystem;
using names = std::set<std::string>;

namespace {

/// A node on the manual clock that takes a backup every day.
class pruning_node {
public:
  explicit pruning_node(broker::environment settings = {}) {
    settings.insert({{"QUEEN_CLOCK", "manual"},
                     {"QUEEN_BACKUP_DIR", node.directory() + "/backups"},
                     {"QUEEN_BACKUP_CRON", "@daily"},
                     {"QUEEN_BACKUP_KEEP", "1"}});
    folder = settings["QUEEN_BACKUP_DIR"];
    node.change(settings);
    node.start();
  }

  /// The backups that the node lists as foreign, or as its own.
  names listed(bool foreign) const {
    names out;
    const auto report = schedule();
    for (const auto& backup : report["backups"].GetArray())
      if (backup["foreign"].GetBool() == foreign)
        out.insert(backup["name"].GetString());
    return out;
  }
  /// Waits for the next scheduled backup and its pruning, and returns its name.
  std::string run() const {
    const auto advanced =
      node.connect().post("/api/v1/admin/clock", R"({"advanceMs":86400000})");
    REQUIRE(advanced.status == 200);
    const std::string now = advanced.json()["now"].GetString();
    REQUIRE(eventually([&] { return status("dueAt") > now; }));
    const auto own = listed(false);
    REQUIRE_FALSE(own.empty());
    return *own.rbegin();
  }
  void push(int count) const {
    auto api = node.connect();
    for (int i = 0; i < count; ++i)
      REQUIRE(
        api.post("/api/v1/push", R"({"items":[{"queue":"q","payload":1}]})")
          .status == 201);
  }
  /// Leaves a backup as a crash before its last step would.
  void interrupt(const std::string& name) const {
    fs::rename(path(name) / "MANIFEST.json", path(name) / "INCOMPLETE.json");
  }
  fs::path path(const std::string& name) const { return folder / name; }
  bool has_logged(const std::string& text) const {
    std::ifstream file{node.directory() + "/output"};
    const std::string output{std::istreambuf_iterator<char>{file}, {}};
    return output.find(text) != std::string::npos;
  }

  broker node{{}, broker::deferred{}};
  fs::path folder;

private:
  rapidjson::Document schedule() const {
    return node.connect().get("/api/v1/admin/backups/schedule").json();
  }
  std::string status(const char* field) const {
    const auto report = schedule();
    return report[field].IsNull() ? "" : report[field].GetString();
  }
};

} // namespace

TEST_CASE("a node with a new identity keeps and reports the earlier backups") {
  pruning_node source;
  source.push(3);
  const auto earlier = source.run();
  source.node.kill();
  source.node.lose_data();
  if (const bool restored = GENERATE(false, true); restored)
    REQUIRE(restore(source.node, source.path(earlier)).first == 0);
  source.node.start();
  source.push(10);
  source.run();
  const auto newest = source.run();
  CHECK(source.listed(false) == names{newest});
  CHECK(source.listed(true) == names{earlier});
  CHECK(source.has_logged("keeping 1 foreign backups"));
}

TEST_CASE("two brokers with one node id share a backup directory") {
  const pruning_node first;
  const pruning_node second{{{"QUEEN_BACKUP_DIR", first.folder}}};
  const auto remains = first.run();
  first.interrupt(remains);
  second.run();
  const auto of_second = second.run();
  CHECK(second.listed(true) == names{remains});
  const auto of_first = first.run();
  CHECK(first.listed(false) == names{of_first});
  CHECK(first.listed(true) == names{of_second});
}

TEST_CASE("a node whose data was rolled back keeps the backup that is ahead") {
  pruning_node source;
  const auto data = source.node.directory() + "/data";
  REQUIRE(source.node.terminate() == 0);
  fs::copy(data, data + "-old", fs::copy_options::recursive);
  source.node.start();
  source.push(20);
  const auto ahead = source.run();
  source.node.kill();
  source.node.lose_data();
  fs::rename(data + "-old", data);
  source.node.start();
  REQUIRE(eventually([&] { return source.listed(true) == names{ahead}; }));
  source.push(40); // the new history grows beyond the old one
  REQUIRE(source.node.terminate() == 0);
  source.node.start();
  source.run();
  CHECK(source.listed(true) == names{ahead});
}

TEST_CASE("a corrupt backup does not take the place of an intact one") {
  const pruning_node source{{{"QUEEN_BACKUP_KEEP", "2"}}};
  const auto intact = source.run();
  const auto corrupt = source.run();
  std::fstream{source.path(corrupt) / "group-0/CURRENT"} << 'X';
  const auto third = source.run();
  CHECK(source.listed(false) == names{intact, corrupt, third});
  const auto fourth = source.run();
  CHECK(source.listed(false) == names{third, fourth});
}

TEST_CASE("a node removes its incomplete backups at boot") {
  pruning_node source;
  const auto remains = source.run();
  source.node.kill();
  source.interrupt(remains);
  // No run is due after this start.
  source.node.change(
    {{"QUEEN_BACKUP_DIR", source.folder}, {"QUEEN_BACKUP_CRON", "@yearly"}});
  source.node.start();
  CHECK_FALSE(fs::exists(source.path(remains)));
}

} // namespace backup_pruning_test
