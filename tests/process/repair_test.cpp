// Corruption on a cluster member is repaired without an operator, and no client
// sees a wrong result meanwhile. A node with the wrong encryption key stops.

#include "tests/process/corruption.hpp"

#include <catch2/catch.hpp>

#include <filesystem>
#include <fstream>

namespace repair_test {

using namespace queen::test;
namespace fs = std::filesystem;

namespace {

const broker::environment only_reads_find_corruption{
  {"QUEEN_STORE_VERIFY", "false"}};

/// Makes node 1 the only one that can supply the messages.
void check_repaired_copy(cluster& nodes) {
  nodes.node(2).kill();
  nodes.node(3).kill();
  nodes.node(1).kill();
  auto alone = nodes.standalone_environment(1);
  alone["QUEEN_RAFT_RECOVER"] = "true";
  nodes.node(1).change(alone);
  nodes.node(1).start();
  check_messages(nodes.node(1));
}

} // namespace

TEST_CASE("a member that finds corruption at boot repairs itself") {
  cluster nodes{3};
  write_messages(nodes.node(1));
  const auto [extension, log_covers_store] =
    GENERATE(std::pair{".sst", true}, std::pair{".sst", false},
             std::pair{".blob", false}, std::pair{".log", true});
  if (!log_covers_store)
    forget_logs(nodes);
  auto& member = nodes.node(1);
  REQUIRE(member.terminate() == 0);
  corrupt(member, extension);
  member.launch();
  wait_until_repaired(member);
  const auto folder = member.directory() + "/data/corrupt-1";
  CHECK(fs::exists(folder + "/log") ==
        (!log_covers_store || extension == std::string_view{".log"}));
  CHECK(eventually([&] {
    const auto events = member.connect().get("/api/v1/events?kind=repaired");
    return events.body.find("/data/corrupt-1") != std::string::npos;
  }));
  check_repaired_copy(nodes);
}

TEST_CASE("a leader that reads a corrupt row repairs itself and never reports "
          "it as absent") {
  cluster nodes{3, only_reads_find_corruption};
  auto& leader = nodes.node(1); // the preferred one
  write_messages(leader);
  forget_logs(nodes);
  REQUIRE(leader.terminate() == 0);
  corrupt(leader, ".blob");
  leader.launch();
  REQUIRE(eventually([&] {
    check_messages(nodes.node(2));
    return fs::exists(leader.directory() + "/data/corrupt-1");
  }));
  wait_until_repaired(nodes.node(1));
  check_repaired_copy(nodes);
}

TEST_CASE("the scrub finds corruption that no request reads") {
  cluster nodes{3, {{"QUEEN_STORE_SCRUB_S", "1"}}};
  write_messages(nodes.node(1));
  restart_all(nodes);
  corrupt(nodes.node(3), ".blob");
  wait_until_repaired(nodes.node(3));
  check_messages(nodes.node(3));
}

TEST_CASE("members that are all corrupt rebuild their stores from their logs") {
  cluster nodes{GENERATE(1, 3)};
  write_messages(nodes.node(1));
  restart_all(nodes);
  for (int id = 1; id <= nodes.size(); ++id) {
    nodes.node(id).kill();
    corrupt(nodes.node(id), ".sst");
  }
  for (int id = 1; id <= nodes.size(); ++id)
    nodes.node(id).launch();
  for (int id = 1; id <= nodes.size(); ++id)
    wait_until_repaired(nodes.node(id));
  check_messages(nodes.node(1));
}

TEST_CASE("a member whose settings list only itself repairs itself") {
  cluster nodes{3};
  write_messages(nodes.node(1));
  forget_logs(nodes);
  const auto id = nodes.add_joiner();
  auto api = nodes.node(1).connect();
  const std::string base = "/api/v1/system/raft/membership";
  REQUIRE(api
            .call_with_retry("POST", base + "/learners",
                             R"({"id":4,"raft":")" + nodes.raft_address(id) +
                               R"(","http":")" + nodes.http_address(id) + "\"}")
            .status == 200);
  REQUIRE(eventually([&] {
    return api.post(base + "/promote", R"({"ids":[4]})").status == 200;
  }));
  auto& member = nodes.node(id);
  member.wait_until_healthy();
  REQUIRE(member.terminate() == 0);
  corrupt(member, ".blob");
  member.change(nodes.standalone_environment(id));
  member.launch();
  wait_until_repaired(member);
  check_messages(member);
}

TEST_CASE("a single node that reads a corrupt row stops and keeps its files") {
  broker node{only_reads_find_corruption};
  write_messages(node);
  forget_log(node);
  corrupt(node, ".blob");
  node.launch();
  REQUIRE(eventually([&] {
    REQUIRE(node.connect().post("/api/v1/fetch", fetch_all).status != 200);
    return has_exited(node);
  }));
  node.kill();
  node.change({});
  const auto [status, output] = node.start_expecting_failure();
  CHECK(status == 1);
  CHECK(output.find(".blob") != std::string::npos);
  CHECK(output.find("backup") != std::string::npos);
  CHECK_FALSE(fs::exists(node.directory() + "/data/corrupt-1"));
}

TEST_CASE("a node stops when the log proves its encryption key wrong") {
  const std::string variable = "QUEEN_ENCRYPTION_KEY";
  broker node{{{variable, std::string(64, 'a')}}};
  auto api = node.connect();
  REQUIRE(api
            .post("/api/v1/configure",
                  R"({"queue":"q","options":{"encryptionEnabled":true}})")
            .status == 200);
  REQUIRE(
    api.post("/api/v1/push", R"({"items":[{"queue":"q","payload":"secret"}]})")
      .status == 201);
  node.kill(); // the proof is in the log, and not yet in the store
  for (const auto& wrong : {std::string{}, std::string(64, 'b')}) {
    const auto [status, output] =
      node.start_expecting_failure({{variable, wrong}});
    CHECK(status == 1);
    CHECK(output.find(variable) != std::string::npos);
  }
  node.start();
  CHECK(node.connect().get("/api/v1/pop/queue/q").body.find("secret") !=
        std::string::npos);
}

TEST_CASE("a member with a corrupt REPAIR file starts its repair over") {
  cluster nodes{3};
  auto& member = nodes.node(1);
  write_messages(member);
  REQUIRE(member.terminate() == 0);
  std::ofstream{member.directory() + "/data/REPAIR"} << "sejoining corrupt-1\n";
  member.launch();
  wait_until_repaired(member);
  check_messages(member);
}

} // namespace repair_test
