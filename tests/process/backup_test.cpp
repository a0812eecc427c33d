// Backups taken while clients write and nodes lag or crash, and clusters
// restored from them.

#include "tests/process/backups.hpp"
#include "tests/process/histories.hpp"
#include "tests/process/load.hpp"
#include "tests/process/steps.hpp"

#include <catch2/catch.hpp>

#include <filesystem>
#include <fstream>
#include <random>
#include <thread>

namespace backup_test {

using namespace queen::test;
namespace fs = std::filesystem;

namespace {

bool complete(const std::string& directory) {
  return fs::exists(directory + "/MANIFEST.json");
}

/// Whether the first store files have been copied.
bool in_progress(const std::string& directory) {
  std::error_code ignored;
  return fs::exists(directory + "/group-0", ignored) &&
         !fs::is_empty(directory + "/group-0", ignored);
}

/// Writes enough data that a backup takes a while.
void fill(broker& node, int megabytes) {
  std::mt19937_64 random{1};
  auto api = node.connect();
  for (int i = 0; i < megabytes; ++i) {
    std::string text;
    while (text.size() < 1 << 20)
      text += std::to_string(random());
    REQUIRE(
      api
        .post("/api/v1/push",
              R"({"items":[{"queue":"large","payload":")" + text + R"("}]})")
        .status == 201);
  }
}

uint64_t token_of(client& api, const std::string& name) {
  auto response =
    api
      .post("/api/v1/locks", R"({"operations":[{"op":"acquire","name":")" +
                               name + R"(","ttlSeconds":3600}]})")
      .json();
  REQUIRE(response["results"][0]["acquired"].GetBool());
  return response["results"][0]["token"].GetUint64();
}

} // namespace

TEST_CASE("a restored cluster has every acknowledged write and no partial "
          "transaction") {
  cluster nodes{3};
  histories clients{nodes};
  ledger writes;
  load writers{nodes, writes};
  wait_for_acknowledgements(writes, 300);
  clients.stop();
  const auto known = writes.acknowledged_ids();
  // Any node can take a backup; a follower has to catch up first.
  auto& source = nodes.node(nodes.wait_for_leader() % 3 + 1);
  const auto directory = source.directory() + "/backup";
  auto backup = back_up(source, directory);
  INFO(backup.body);
  REQUIRE(backup.status == 200);
  CHECK(complete(directory));
  wait_for_acknowledgements(writes, 50);
  writers.stop();
  // All machines are lost. One is restored, and the others start with empty
  // disks.
  for (int id = 1; id <= 3; ++id) {
    nodes.node(id).kill();
    nodes.node(id).lose_data();
  }
  auto [status, output] = restore(nodes.node(1), directory);
  INFO(output);
  REQUIRE(status == 0);
  for (int id = 1; id <= 3; ++id)
    nodes.node(id).launch();
  writes.mark_unknown_except(known);
  check_everywhere(nodes, writes);
  for (auto& violation : clients.check())
    FAIL_CHECK(violation);
}

TEST_CASE("a backup on a lagging node contains every acknowledged write") {
  cluster nodes{3};
  const auto leader = nodes.wait_for_leader();
  const auto lagging = leader % 3 + 1, third = lagging % 3 + 1;
  nodes.partition(lagging, leader);
  nodes.partition(lagging, third);
  ledger writes;
  auto api = nodes.node(leader).connect();
  for (int i = 0; i < 200; ++i) {
    auto id = "w0-" + std::to_string(i);
    REQUIRE(committed(api.post("/api/v1/transaction", step_body(id, 0))));
    writes.note(id, ledger::outcome::acknowledged);
  }
  const auto directory = nodes.node(lagging).directory() + "/backup";
  api_response backup;
  std::thread requester{
    [&] { backup = back_up(nodes.node(lagging), directory); }};
  CHECK(eventually([&] { return fs::exists(directory); }));
  nodes.network().heal_all();
  requester.join();
  INFO(backup.body);
  REQUIRE(backup.status == 200);
  broker restored{{}, broker::deferred{}};
  REQUIRE(restore(restored, directory).first == 0);
  restored.start();
  auto restored_api = restored.connect();
  compare_steps(restored_api, writes, 1);
}

TEST_CASE("a crash during a backup leaves no manifest, and the node recovers") {
  broker node;
  fill(node, 32);
  const auto prefix = node.directory() + "/backup-";
  std::string directory;
  // On a fast disk the backup may finish before the kill.
  for (int attempt = 0; directory.empty() || complete(directory); ++attempt) {
    REQUIRE(attempt < 20);
    directory = prefix + std::to_string(attempt);
    std::thread requester{[&] { back_up(node, directory); }};
    CHECK(eventually([&] { return in_progress(directory); }));
    node.kill();
    requester.join();
    node.start();
  }
  CHECK(fs::is_empty(node.directory() + "/data/snapshots"));
  broker other{{}, broker::deferred{}};
  auto [status, output] = restore(other, directory);
  CHECK(status == 1);
  CHECK(output.find(directory + " has no MANIFEST.json") != std::string::npos);
  CHECK_FALSE(fs::exists(other.directory() + "/data"));
  auto retry = back_up(node, directory);
  CHECK(retry.status == 409);
  CHECK(retry.body.find("backup_exists") != std::string::npos);
  CHECK(back_up(node, prefix + "last").status == 200);
  REQUIRE(restore(other, prefix + "last").first == 0);
  other.start();
  auto api = other.connect();
  CHECK(ids_of(api, "large", "Default").size() == 32);
}

TEST_CASE("one backup runs at a time, and SIGTERM stops the node during it") {
  broker node;
  fill(node, 32);
  const auto directory = node.directory() + "/backup";
  api_response backup;
  std::thread requester{[&] { backup = back_up(node, directory); }};
  CHECK(eventually([&] { return in_progress(directory); }));
  auto second = back_up(node, directory + "-2");
  // The first backup may have finished already.
  CHECK((second.status == 429 || complete(directory)));
  CHECK(node.terminate() == 0);
  requester.join();
  CHECK((backup.status == 503 ? fs::is_empty(directory) : complete(directory)));
}

TEST_CASE("after a restore no fencing token repeats, and overdue timers fire") {
  broker node;
  auto api = node.connect();
  const auto held = token_of(api, "daily");
  REQUIRE(api
            .post("/api/v1/timers",
                  R"({"operations":[{"op":"schedule","queue":"reminders",)"
                  R"("timerKey":"t","delayMs":500,"txn":"late","payload":1}]})")
            .status == 200);
  const auto directory = node.directory() + "/backup";
  REQUIRE(back_up(node, directory).status == 200);
  // These tokens are not in the backup, but clients may still hold them.
  uint64_t last = 0;
  for (int i = 0; i < 20; ++i)
    last = token_of(api, "lost-" + std::to_string(i));
  CHECK(last > held);
  CHECK(eventually(
    [&] { return ids_of(api, "reminders", "Default").size() == 1; }));
  node.kill();
  node.lose_data();
  // Restore twice from the same backup.
  for (int round = 0; round < 2; ++round) {
    auto [status, output] = restore(node, directory);
    INFO(output);
    REQUIRE(status == 0);
    node.start();
    auto restored = node.connect();
    CHECK(eventually([&] {
      return ids_of(restored, "reminders", "Default") ==
             std::vector<std::string>{"late"};
    }));
    auto fresh = token_of(restored, "another");
    CHECK(fresh > last);
    last = fresh;
    node.kill();
    node.lose_data();
  }
}

TEST_CASE("a backup that finds the store corrupt stops the node") {
  broker node{{{"QUEEN_AUTO_REPAIR", "false"}}};
  fill(node, 1);
  REQUIRE(back_up(node, node.directory() + "/first").status == 200);
  for (auto& entry : fs::directory_iterator{node.directory() + "/data/group-0"})
    if (entry.path().extension() == ".blob")
      std::fstream{entry.path()}.seekp(1000) << "corrupt";
  CHECK(back_up(node, node.directory() + "/second").status == 0);
  CHECK(node.terminate() == 1);
}

TEST_CASE("restore rejects a corrupt backup file and names it") {
  broker node;
  REQUIRE(node.connect()
            .post("/api/v1/push", R"({"items":[{"queue":"q","payload":1}]})")
            .status == 201);
  const auto directory = node.directory() + "/backup";
  REQUIRE(back_up(node, directory).status == 200);
  std::string table;
  for (auto& entry : fs::directory_iterator{directory + "/group-0"})
    if (entry.path().extension() == ".sst")
      table = entry.path().string();
  REQUIRE_FALSE(table.empty());
  std::fstream file{table, std::ios::in | std::ios::out | std::ios::binary};
  file.seekp(static_cast<long>(fs::file_size(table)) / 2);
  file.put('\xa5').put('\x5a');
  file.close();
  broker other{{}, broker::deferred{}};
  auto [status, output] = restore(other, directory);
  INFO(output);
  CHECK(status == 1);
  CHECK(output.find(table + " is corrupt") != std::string::npos);
  CHECK_FALSE(fs::exists(other.directory() + "/data"));
}

} // namespace backup_test
