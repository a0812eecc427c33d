// Clusters in which a released version runs beside this build. Without the
// released binaries, ctest reports this file as skipped.

#include "persistence/format_level.hpp"
#include "tests/process/load.hpp"
#include "tests/support/released.hpp"
#include "tests/support/script.hpp"
#include "tests/support/source_dir.hpp"

#include <catch2/catch.hpp>

#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace mixed_version_test {

using namespace queen::test;

namespace {

struct release {
  std::string commit;
  int level = 0; // the highest that it supports
};

std::vector<release> releases() {
  return {{"3afc830", 1},
          {"ae4b688", 6},
          {"81fff62", 7},
          {"9f6035b", 8},
          {"764002c", 9}};
}

constexpr int built_level = queen::newest_level;

api_response raise_level(broker& node, int level) {
  return node.connect().call_with_retry("POST", "/api/v1/admin/format",
                                        R"({"level":)" + std::to_string(level) +
                                          "}");
}

int reported_level(broker& node) {
  return node.connect()
    .get("/health")
    .json()["raft"]["clusterVersion"]
    .GetInt();
}

int stored_level(const broker& node) {
  std::ifstream in{node.directory() + "/data/FORMAT"};
  std::string product;
  int level = 0;
  in >> product >> level;
  return level;
}

/// Retries until every member has announced that it supports the level.
void raise_everywhere(cluster& nodes, int level) {
  api_response raised;
  bool accepted = eventually([&] {
    raised = raise_level(nodes.node(2), level);
    return raised.status == 200;
  });
  INFO(raised.body);
  REQUIRE(accepted);
  for (int id = 1; id <= nodes.size(); ++id) {
    CHECK(eventually([&] { return reported_level(nodes.node(id)) == level; }));
    CHECK(stored_level(nodes.node(id)) == level);
  }
}

/// Runs the script's cases that need at most `level`. Successive requests go to
/// different nodes, and each round starts at another one.
void use_features(cluster& nodes, const wire_script& script, int level,
                  int round) {
  INFO("round " << round);
  int turn = round;
  for (auto& feature : script.cases) {
    if (std::stoi(feature.name) > level)
      continue;
    captured_values captured{{"round", "r" + std::to_string(round)}};
    for (auto& step : feature.exchanges) {
      int id = turn++ % nodes.size() + 1;
      auto response = nodes.node(id).connect().call_with_retry(
        step.method, substitute(step.path, captured),
        substitute(step.body, captured), step.headers);
      INFO("line " << step.line << ", node " << id << ": " << response.body);
      REQUIRE(response.status == step.status);
      REQUIRE(difference(substitute(step.expected, captured), response.body,
                         captured) == "");
    }
  }
}

/// A hash of every row of a stopped node's replicated stores.
std::string store_digest(const broker& node) {
  const auto rows = node.directory() + "/rows";
  std::string command = "set -e; ";
  for (auto& file :
       std::filesystem::recursive_directory_iterator{node.directory()})
    if (file.path().filename() == "CURRENT" &&
        file.path().parent_path().filename().string().starts_with("group-"))
      command += "ldb --try_load_options=false --hex scan --db=" +
                 file.path().parent_path().string() + " >>" + rows + "; ";
  command += "test -s " + rows + "; sha256sum " + rows + " >" + rows + ".sum";
  REQUIRE(std::system(command.c_str()) == 0);
  std::string digest;
  std::ifstream{rows + ".sum"} >> digest;
  return digest;
}

/// Stops the nodes one by one while the others are paused, so nothing commits.
void stop_without_handover(cluster& nodes) {
  for (int id = 1; id <= nodes.size(); ++id)
    nodes.pause(id);
  for (int id = 1; id <= nodes.size(); ++id) {
    nodes.resume(id);
    REQUIRE(nodes.node(id).terminate() == 0);
  }
}

} // namespace

TEST_CASE("a cluster's level can be raised only when every node supports it") {
  auto old = GENERATE(
    filter([](const release& each) { return each.level < built_level; },
           from_range(releases())));
  INFO("release " << old.commit);
  auto released = released_program(old.commit);
  cluster nodes{3, {}, broker::built_program(), [&](int id, broker& node) {
                  if (id == 3)
                    node.run(released);
                }};
  for (int id : {1, 2}) {
    auto rejected = raise_level(nodes.node(id), old.level + 1);
    INFO(rejected.body);
    CHECK(rejected.status == 409);
    CHECK(rejected.json()["code"] == "cluster_version");
    if (old.level < 9) // the level of the encryption switch
      CHECK(nodes.node(id)
              .connect()
              .call_with_retry("POST", "/api/v1/admin/encryption",
                               R"({"all":true})")
              .json()["code"] == "cluster_version");
  }
  CHECK(stored_level(nodes.node(1)) <= old.level);
  nodes.node(3).terminate();
  nodes.node(3).run(broker::built_program());
  nodes.node(3).start();
  raise_everywhere(nodes, old.level + 1);
  // The old release refuses to start and changes nothing.
  nodes.node(3).terminate();
  nodes.node(3).run(released);
  auto [status, output] = nodes.node(3).start_expecting_failure();
  INFO(output);
  CHECK(status != 0);
  auto advice = old.level == 1 ? "newer version" : "Start queend";
  CHECK(output.find(advice) != std::string::npos);
  CHECK(stored_level(nodes.node(3)) == old.level + 1);
  nodes.node(3).run(broker::built_program());
  nodes.node(3).start();
  CHECK(reported_level(nodes.node(3)) == old.level + 1);
}

TEST_CASE("a cluster of a release is upgraded node by node while it serves") {
  auto old = GENERATE(from_range(releases()));
  INFO("release " << old.commit);
  auto released = released_program(old.commit);
  auto script = read_script(source_dir() + "/tests/compatibility/upgrade.txt");
  // The first release has no levels, and rejects the script's encryption key.
  auto old_settings =
    old.level > 1 ? script.environment : broker::environment{};
  cluster nodes{3, old_settings, released};
  if (old.level > 1)
    raise_everywhere(nodes, old.level);
  ledger writes;
  {
    load clients{nodes, writes, 60};
    int round = 0;
    // The level stays while any node runs the release, so it can be rolled
    // back.
    auto restart = [&](int id, const std::string& binary) {
      use_features(nodes, script, old.level, round++);
      wait_for_acknowledgements(writes, 200);
      for (int member = 1; member <= nodes.size(); ++member)
        CHECK(stored_level(nodes.node(member)) == old.level);
      auto& node = nodes.node(id);
      CHECK(node.terminate() == 0);
      auto settings = node.settings();
      for (auto& [name, value] : script.environment) {
        if (binary != released)
          settings[name] = value;
        else if (!old_settings.contains(name))
          settings.erase(name);
      }
      node.change(settings);
      node.run(binary);
      node.start();
    };
    auto first = nodes.wait_for_leader();
    restart(first % 3 + 1, broker::built_program());
    restart(first, broker::built_program());
    restart(first, released);
    restart((first + 1) % 3 + 1, broker::built_program());
    restart(first, broker::built_program());
    raise_everywhere(nodes, built_level);
    use_features(nodes, script, built_level, round);
    wait_for_acknowledgements(writes, 200);
    clients.stop();
    WARN("slowest request during the upgrade: " << clients.slowest() << " ms");
    // The bound holds only on an idle machine, so `verify faults` sets it.
    if (auto bound_ms = scale("SLOWEST_MS", 0); bound_ms > 0 && old.level == 1)
      CHECK(static_cast<uint64_t>(clients.slowest()) < bound_ms);
    INFO(clients.last_unknown());
    CHECK(writes.unknown() == 0);
  }
  check_everywhere(nodes, writes);
}

TEST_CASE("a member that runs QUEEN_TEST_FOREIGN stores the same rows",
          "[.][architectures]") {
  const char* foreign = std::getenv("QUEEN_TEST_FOREIGN");
  REQUIRE(foreign != nullptr);
  auto script = read_script(source_dir() + "/tests/compatibility/upgrade.txt");
  cluster nodes{3, script.environment, broker::built_program(),
                [&](int id, broker& node) {
                  if (id == 3)
                    node.run(foreign);
                }};
  raise_everywhere(nodes, built_level);
  ledger writes;
  for (int id : {3, 1}) {
    REQUIRE(eventually([&] {
      nodes.node(nodes.wait_for_leader())
        .connect()
        .post("/api/v1/admin/groups/0/transfer",
              R"({"to":)" + std::to_string(id) + "}");
      return nodes.wait_for_leader() == id;
    }));
    use_features(nodes, script, built_level, id);
  }
  load clients{nodes, writes, 60};
  wait_for_acknowledgements(writes, 500);
  clients.stop();
  check_everywhere(nodes, writes);
  auto applied = [&](int id) {
    return nodes.node(id)
      .connect()
      .get("/health")
      .json()["raft"]["applied"]
      .GetUint64();
  };
  REQUIRE(eventually(
    [&] { return applied(2) == applied(3) && applied(3) == applied(1); }));
  stop_without_handover(nodes);
  CHECK(store_digest(nodes.node(3)) == store_digest(nodes.node(2)));
}

} // namespace mixed_version_test
