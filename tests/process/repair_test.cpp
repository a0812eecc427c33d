// Corruption on a cluster member is repaired without an operator, and no client
// sees a wrong result meanwhile. A node with the wrong encryption key stops.

#include "tests/support/broker.hpp"
#include "tests/support/cluster.hpp"

#include <catch2/catch.hpp>

#include <filesystem>
#include <fstream>
#include <random>

#include <sys/wait.h>

namespace repair_test {

using namespace queen::test;
namespace fs = std::filesystem;

namespace {

constexpr int message_count = 20;
const broker::environment only_reads_find_corruption{
  {"QUEEN_STORE_VERIFY", "false"}};

/// Large and incompressible, so that it is stored in a blob file.
std::string value_of(int number) {
  std::mt19937 random{static_cast<unsigned>(number)};
  std::string text(3000, ' ');
  for (auto& letter : text)
    letter = static_cast<char>('a' + random() % 26);
  return text;
}

void write_messages(broker& node) {
  auto api = node.connect();
  for (int number = 0; number < message_count; ++number)
    REQUIRE(
      api
        .call_with_retry("POST", "/api/v1/push",
                         R"({"items":[{"queue":"paid","transactionId":"t)" +
                           std::to_string(number) + R"(","payload":")" +
                           value_of(number) + R"("}]})")
        .status == 201);
}

constexpr const char* fetch_all =
  R"({"entries":[{"queue":"paid","offset":0}]})";

void check_messages(broker& node) {
  const auto response =
    node.connect().call_with_retry("POST", "/api/v1/fetch", fetch_all);
  REQUIRE(response.status == 200);
  for (int number = 0; number < message_count; ++number)
    REQUIRE(response.body.find(value_of(number)) != std::string::npos);
}

/// Flips a bit in every 2 KB of the first 100 KB of the files of one kind.
void corrupt(const broker& node, const std::string& extension) {
  int files = 0;
  for (const auto& entry :
       fs::recursive_directory_iterator{node.directory() + "/data"}) {
    if (entry.path().extension() != extension ||
        entry.path().parent_path().filename() == "history")
      continue;
    ++files;
    std::fstream file{entry.path(),
                      std::ios::in | std::ios::out | std::ios::binary};
    const auto end = std::min<uintmax_t>(entry.file_size(), 100000);
    for (std::streamoff position = 100;
         position < static_cast<std::streamoff>(end); position += 2000) {
      const auto byte = file.seekg(position).get();
      file.seekp(position).put(static_cast<char>(byte ^ 1));
    }
  }
  REQUIRE(files > 0);
}

void wait_until_repaired(broker& node) {
  const auto data = node.directory() + "/data";
  REQUIRE(eventually([&] {
    return fs::exists(data + "/corrupt-1/group-0") &&
           !fs::exists(data + "/REPAIR");
  }));
  node.wait_until_healthy();
}

/// Leaves the process for `broker` to collect.
bool has_exited(const broker& node) {
  siginfo_t info{};
  ::waitid(P_PID, static_cast<id_t>(node.pid()), &info,
           WEXITED | WNOHANG | WNOWAIT);
  return info.si_pid != 0;
}

/// Afterwards the messages are in the store's files, and in no cache.
void restart_all(cluster& nodes) {
  for (int id = 1; id <= nodes.size(); ++id) {
    REQUIRE(nodes.node(id).terminate() == 0);
    nodes.node(id).start();
  }
}

/// Makes node 1 the only one that can supply the messages.
void check_repaired_copy(cluster& nodes) {
  nodes.node(2).kill();
  nodes.node(3).kill();
  nodes.node(1).kill();
  nodes.node(1).change(nodes.standalone_environment(1));
  nodes.node(1).start();
  check_messages(nodes.node(1));
}

} // namespace

TEST_CASE("a member that finds corruption at boot repairs itself") {
  cluster nodes{3};
  write_messages(nodes.node(1));
  auto& member = nodes.node(1);
  REQUIRE(member.terminate() == 0);
  corrupt(member, GENERATE(".sst", ".blob", ".log"));
  member.launch();
  wait_until_repaired(member);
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

TEST_CASE("members that are all corrupt do not found an empty cluster") {
  cluster nodes{3};
  write_messages(nodes.node(1));
  restart_all(nodes);
  for (int id = 1; id <= 3; ++id) {
    nodes.node(id).kill();
    corrupt(nodes.node(id), ".sst");
  }
  for (int id = 1; id <= 3; ++id)
    nodes.node(id).launch();
  CHECK(eventually([&] {
    return has_exited(nodes.node(1)) || has_exited(nodes.node(2)) ||
           has_exited(nodes.node(3));
  }));
  for (int id = 1; id <= 3; ++id) {
    CHECK(nodes.node(id).connect().get("/health").status != 200);
    CHECK(fs::exists(nodes.node(id).directory() + "/data/corrupt-1/group-0"));
  }
}

TEST_CASE("a single node that reads a corrupt row stops and keeps its files") {
  broker node{only_reads_find_corruption};
  write_messages(node);
  REQUIRE(node.terminate() == 0);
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
