// Nodes that lose power during a sync, while clients commit steps and backups
// make the stores flush. QUEEN_TEST_POWER_LOSSES sets the number of losses, and
// QUEEN_TEST_SEED chooses where they occur and what survives.

#include "tests/process/backups.hpp"
#include "tests/process/load.hpp"
#include "tests/process/power_disk.hpp"

#include <catch2/catch.hpp>

#include <deque>
#include <filesystem>
#include <fstream>

#include <sys/wait.h>

namespace power_loss_test {

using namespace queen::test;
namespace fs = std::filesystem;

namespace {

/// The power fails at one of the first `syncs_max` matching syncs.
struct fault_site {
  const char* pattern;
  uint64_t syncs_max;
  bool during_boot = false;
};

constexpr const char* store_manifest = "/group-*/MANIFEST-*";
constexpr fault_site fault_sites[] = {
  {"/log/*", 40},      {store_manifest, 2}, {"*", 10, true},
  {"/group-*.sst", 2}, {"*", 60},
};

/// A backup makes the stores flush.
void flush_stores(const broker& node) {
  const auto directory = node.directory() + "/backup";
  fs::remove_all(directory);
  back_up(node, directory);
}

class powered_cluster {
public:
  powered_cluster(int size, uint64_t seed)
    : random_(seed),
      nodes_(size, {{"QUEEN_RAFT_ELECTION_MS", "400"}}, broker::built_program(),
             [this](int, broker& node) { disks_.emplace_back(node); }) {}

  cluster& nodes() { return nodes_; }

  /// One node meets the fault, and then all lose their power.
  void lose_power(const fault_site& site, power_disk::loss kind) {
    const auto victim = random_() % disks_.size();
    auto& disk = disks_[victim];
    if (site.during_boot)
      cut_power(kind);
    disk.lose_power_at(site.pattern,
                       static_cast<int64_t>(1 + random_() % site.syncs_max));
    if (site.during_boot)
      launch();
    REQUIRE(eventually([&] {
      if (!site.during_boot)
        flush_stores(nodes_.node(static_cast<int>(victim) + 1));
      return disk.fault_occurred();
    }));
    cut_power(kind);
    launch();
    for (int id = 1; id <= nodes_.size(); ++id)
      nodes_.node(id).wait_until_healthy();
  }

private:
  void cut_power(power_disk::loss kind) {
    for (int id = 1; id <= nodes_.size(); ++id)
      nodes_.node(id).kill();
    for (auto& disk : disks_)
      disk.cut_power(kind, random_);
  }
  void launch() {
    for (int id = 1; id <= nodes_.size(); ++id)
      nodes_.node(id).launch();
  }

  std::mt19937_64 random_;
  std::deque<power_disk> disks_;
  cluster nodes_; // its constructor fills `disks_`
};

void survive_power_losses(int size) {
  const auto seed = scale("SEED", 1);
  powered_cluster machines{size, seed};
  ledger writes;
  load writers{machines.nodes(), writes};
  // Five sites and three kinds of loss meet in every pairing within 15 rounds.
  for (uint64_t round = 0; round < scale("POWER_LOSSES", 5); ++round) {
    INFO("seed " << seed << ", power loss " << round);
    wait_for_acknowledgements(writes, 20);
    const auto turn = seed + round;
    machines.lose_power(fault_sites[round % std::size(fault_sites)],
                        static_cast<power_disk::loss>(turn % 3));
  }
  wait_for_acknowledgements(writes, 20);
  writers.stop();
  check_everywhere(machines.nodes(), writes);
  // A repair would hide a loss that a single node could not survive.
  for (int id = 1; id <= size; ++id)
    CHECK_FALSE(
      fs::exists(machines.nodes().node(id).directory() + "/data/corrupt-1"));
}

/// A single node whose pushes are recorded in a ledger.
struct powered_node {
  powered_node() { node.start(); }

  void push(int count) {
    auto api = node.connect();
    for (int i = 0; i < count; ++i) {
      const auto id = std::to_string(writes.acknowledged());
      REQUIRE(
        api
          .post("/api/v1/push",
                R"({"items":[{"queue":"q","payload":1,"transactionId":")" + id +
                  R"("}]})")
          .status == 201);
      writes.note(id, ledger::outcome::acknowledged);
    }
  }
  /// Returns what is wrong with the messages afterwards.
  std::string restart_after(power_disk::loss kind) {
    node.kill();
    disk.cut_power(kind, random);
    node.start();
    auto api = node.connect();
    const auto ids = ids_of(api, "q", "Default");
    return writes.check({ids.begin(), ids.end()});
  }
  std::string output() const {
    std::ifstream text{node.directory() + "/output"};
    return {std::istreambuf_iterator<char>{text}, {}};
  }

  broker node{{{"LOG_LEVEL", "info"}}, broker::deferred{}};
  power_disk disk{node};
  ledger writes;
  std::mt19937_64 random{scale("SEED", 1)};
};

} // namespace

TEST_CASE("a single node keeps every acknowledged step over power losses") {
  survive_power_losses(1);
}

TEST_CASE("three nodes keep every acknowledged step over power losses") {
  survive_power_losses(3);
}

TEST_CASE("a power loss is noticed if the disk ignores the log's syncs") {
  powered_node machine;
  machine.push(5);
  CHECK(machine.restart_after(power_disk::loss::everything).empty());
  machine.disk.ignore_syncs("/log/*");
  machine.push(5);
  CHECK_FALSE(machine.restart_after(power_disk::loss::everything).empty());
}

TEST_CASE("a torn record of the store's manifest is replayed from the log") {
  powered_node machine;
  machine.push(5);
  flush_stores(machine.node);
  machine.push(5);
  machine.disk.lose_power_at(store_manifest, 1);
  flush_stores(machine.node);
  REQUIRE(machine.disk.fault_occurred());
  machine.node.kill();
  // The record has its full length, but its end was not written.
  for (const auto& file :
       fs::directory_iterator{machine.node.directory() + "/data/group-0"})
    if (file.path().filename().string().starts_with("MANIFEST-")) {
      const auto length = file.file_size();
      fs::resize_file(file.path(), length - 40);
      fs::resize_file(file.path(), length);
    }
  machine.node.start();
  auto api = machine.node.connect();
  CHECK(ids_of(api, "q", "Default").size() == 10);
  CHECK(machine.output().find("a torn write was cut") != std::string::npos);
}

TEST_CASE("a sync that fails during a backup's flush stops the node") {
  powered_node machine;
  machine.push(5);
  machine.disk.fail_sync(
    GENERATE(as<const char*>{}, "/group-*.sst", "/group-*/MANIFEST-*"));
  flush_stores(machine.node);
  siginfo_t ended{};
  REQUIRE(eventually([&] {
    ::waitid(P_PID, static_cast<id_t>(machine.node.pid()), &ended,
             WEXITED | WNOHANG | WNOWAIT);
    return ended.si_pid != 0;
  }));
  CHECK(ended.si_code == CLD_EXITED);
  CHECK(ended.si_status == 1);
  CHECK(machine.output().find("io_failed") != std::string::npos);
  CHECK(machine.restart_after(power_disk::loss::everything).empty());
}

} // namespace power_loss_test
