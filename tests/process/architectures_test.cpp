// A cluster in which a program for another architecture runs beside this build.

#include "tests/process/load.hpp"
#include "tests/support/script.hpp"
#include "tests/support/source_dir.hpp"

#include <catch2/catch.hpp>

#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace architectures_test {

using namespace queen::test;

namespace {

/// Successive requests go to different nodes, and each round starts at another
/// one.
void use_features(cluster& nodes, const wire_script& script, int round) {
  INFO("round " << round);
  int turn = round;
  for (auto& feature : script.cases) {
    captured_values captured{{"round", "r" + std::to_string(round)}};
    for (auto& step : feature.exchanges) {
      int id = turn++ % nodes.size() + 1;
      auto response = nodes.node(id).connect().call_with_retry(
        step.method, substitute(step.path, captured),
        substitute(step.body, captured),
        substitute(step.headers, captured) + "Queen-Level: 11\r\n");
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
  ledger writes;
  for (int id : {3, 1}) {
    REQUIRE(eventually([&] {
      nodes.node(nodes.wait_for_leader())
        .connect()
        .post("/api/v1/admin/groups/0/transfer",
              R"({"to":)" + std::to_string(id) + "}");
      return nodes.wait_for_leader() == id;
    }));
    use_features(nodes, script, id);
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

} // namespace architectures_test
