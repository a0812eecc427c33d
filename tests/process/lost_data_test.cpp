// Beyond the fault model: a cluster that may lack acknowledged writes serves
// nothing, keeps its files, and logs what an operator can do. Doing that works.

#include "tests/process/backups.hpp"
#include "tests/process/corruption.hpp"

#include <catch2/catch.hpp>

#include <filesystem>
#include <fstream>

namespace lost_data_test {

using namespace queen::test;
using Catch::Contains;
namespace fs = std::filesystem;

namespace {

constexpr int later = 100; // the first number of a second set of messages

void launch_all(cluster& nodes) {
  for (int id = 1; id <= nodes.size(); ++id)
    nodes.node(id).launch();
}

void kill_all(cluster& nodes) {
  for (int id = 1; id <= nodes.size(); ++id)
    if (nodes.node(id).pid() != 0)
      nodes.node(id).kill();
}

void check_nothing_is_served_or_moved(cluster& nodes) {
  for (int id = 1; id <= nodes.size(); ++id) {
    CHECK(nodes.node(id).connect().get("/health").status != 200);
    CHECK_FALSE(fs::exists(nodes.node(id).directory() + "/data/corrupt-1"));
  }
}

void wait_until_all_have_applied(cluster& nodes) {
  const auto applied = [&](int id) {
    const auto health = nodes.node(id).connect().get("/health").json();
    return health["raft"]["applied"].GetUint64();
  };
  REQUIRE(eventually(
    [&] { return applied(1) == applied(2) && applied(2) == applied(3); }));
}

/// As the manual says: one node is restored, and the others start empty.
void restore_cluster(cluster& nodes, const std::string& backup) {
  kill_all(nodes);
  for (int id = 1; id <= nodes.size(); ++id)
    nodes.node(id).lose_data();
  REQUIRE(restore(nodes.node(1), backup).first == 0);
  launch_all(nodes);
  nodes.node(2).wait_until_healthy();
}

} // namespace

TEST_CASE(
  "the only copy stays in place when it is corrupt beside empty nodes") {
  cluster nodes{3};
  write_messages(nodes.node(1));
  const auto backup = forget_log(nodes.node(1));
  kill_all(nodes);
  nodes.node(2).lose_data();
  nodes.node(3).lose_data();
  corrupt(nodes.node(1), ".blob");
  launch_all(nodes);
  CHECK_THAT(wait_for_log_line(nodes.node(1), "no other member has shown"),
             Contains("restore a backup"));
  check_nothing_is_served_or_moved(nodes);
  CHECK(nodes.node(1).terminate() == 0);
  restore_cluster(nodes, backup);
  check_messages(nodes.node(2));
}

TEST_CASE("two corrupt members copy the third only if it is current") {
  cluster nodes{3};
  write_messages(nodes.node(1));
  forget_logs(nodes);
  const bool current = GENERATE(true, false);
  if (!current)
    nodes.node(3).kill();
  write_messages(nodes.node(1), later);
  const auto backup = nodes.node(1).directory() + "/later";
  REQUIRE(back_up(nodes.node(1), backup).status == 200);
  if (current)
    wait_until_all_have_applied(nodes);
  for (int id : {1, 2})
    nodes.pause(id); // so that neither writes another entry
  kill_all(nodes);
  for (int id : {1, 2})
    corrupt(nodes.node(id), ".blob");
  launch_all(nodes);
  if (current) {
    for (int id : {1, 2})
      wait_until_repaired(nodes.node(id));
  } else {
    for (int id : {1, 2})
      wait_for_log_line(nodes.node(id), "start node 3 once");
    check_nothing_is_served_or_moved(nodes);
    restore_cluster(nodes, backup);
  }
  check_messages(nodes.node(2));
  check_messages(nodes.node(2), later);
}

TEST_CASE("after two lost disks, the third node's data is used when the "
          "operator says so") {
  cluster nodes{3};
  write_messages(nodes.node(1));
  wait_until_all_have_applied(nodes);
  restart_all(nodes);
  kill_all(nodes);
  nodes.node(1).lose_data();
  nodes.node(2).lose_data();
  launch_all(nodes);
  CHECK_THAT(wait_for_log_line(nodes.node(1), "have lost their data"),
             Contains("start node 3 once with QUEEN_RAFT_RECOVER=true"));
  check_nothing_is_served_or_moved(nodes);

  auto& survivor = nodes.node(3);
  const auto settings = survivor.settings();
  auto recovering = settings;
  recovering["QUEEN_RAFT_RECOVER"] = "true";
  survivor.kill();
  survivor.change(recovering);
  survivor.start();
  survivor.change(settings);
  for (int id : {1, 2})
    nodes.node(id).wait_until_healthy();
  restart_all(nodes);
  survivor.kill();
  check_messages(nodes.node(1));
}

TEST_CASE("former members that return do not disturb a recovered node") {
  cluster nodes{3};
  write_messages(nodes.node(1));
  wait_until_all_have_applied(nodes);
  kill_all(nodes);
  auto& survivor = nodes.node(3);
  auto alone = nodes.standalone_environment(3);
  alone["QUEEN_RAFT_RECOVER"] = "true";
  survivor.change(alone);
  survivor.start();
  write_messages(survivor, later);
  const auto term = [&] {
    const auto health = survivor.connect().get("/health");
    REQUIRE(health.status == 200);
    return health.json()["raft"]["term"].GetUint64();
  };
  const auto before = term();
  for (int id : {1, 2})
    nodes.node(id).launch();
  // Each restart takes the old cluster to a later term.
  for (int id : {1, 2, 1}) {
    nodes.node(id).wait_until_healthy();
    nodes.node(id).kill();
    nodes.node(id).start();
  }
  write_messages(nodes.node(1), 2 * later);
  CHECK(term() == before);
  check_messages(survivor);
  check_messages(survivor, later);
}

TEST_CASE("a member does not serve alone without a forced recovery") {
  cluster nodes{3};
  write_messages(nodes.node(1));
  restart_all(nodes);
  kill_all(nodes);
  auto& member = nodes.node(1);
  member.change({});
  const auto [status, output] = member.start_expecting_failure();
  CHECK(status == 1);
  CHECK_THAT(output, Contains("QUEEN_RAFT_RECOVER=true"));
  // With a Raft port, it waits for the stored members.
  member.change(nodes.standalone_environment(1));
  member.launch();
  int pushed = 0;
  REQUIRE(eventually([&] {
    pushed =
      member.connect()
        .post("/api/v1/push", R"({"items":[{"queue":"alone","payload":1}]})")
        .status;
    return pushed != 0;
  }));
  CHECK(pushed == 503);
  nodes.node(2).launch();
  member.wait_until_healthy();
  check_messages(member);
}

TEST_CASE("an interrupted restore is not repaired") {
  cluster nodes{3};
  kill_all(nodes);
  auto& node = nodes.node(1);
  node.lose_data();
  fs::create_directory(node.directory() + "/data");
  std::ofstream{node.directory() + "/data/FORMAT"}
    << "queen 2\ngroups 0\nreader 0.2.0\n";
  const auto [status, output] = node.start_expecting_failure();
  CHECK(status == 1);
  CHECK_THAT(output, Contains("restore again"));
  CHECK_FALSE(fs::exists(node.directory() + "/data/REPAIR"));
}

TEST_CASE("the last member of a reduced cluster stops and keeps its files") {
  cluster nodes{3};
  auto& last = nodes.node(1);
  write_messages(last);
  const bool log_covers_store = GENERATE(true, false);
  if (!log_covers_store)
    forget_logs(nodes);
  for (int id : {3, 2}) {
    REQUIRE(eventually([&] {
      return last.connect()
               .call("DELETE", "/api/v1/system/raft/membership/members/" +
                                 std::to_string(id))
               .status == 200;
    }));
    nodes.node(id).kill();
  }
  REQUIRE(last.terminate() == 0);
  corrupt(last, ".blob");
  const auto [status, output] = last.start_expecting_failure();
  CHECK(status == 1);
  CHECK_THAT(output,
             Contains(log_covers_store ? "list only it" : "restore a backup"));
  CHECK_FALSE(fs::exists(last.directory() + "/data/corrupt-1"));
  if (!log_covers_store)
    return;
  last.change(nodes.standalone_environment(1));
  last.start();
  check_messages(last);
}

} // namespace lost_data_test
