// The format level of a running cluster: it can be raised when every node
// supports the new level and none holds it back, and it never decreases.

#include "persistence/format_level.hpp"
#include "tests/support/cluster.hpp"

#include <catch2/catch.hpp>

#include <fstream>

namespace format_test {

using namespace queen::test;

namespace {

api_response raise(broker& node) {
  return node.connect().call_with_retry("POST", "/api/v1/admin/format",
                                        R"({"level":2})");
}

int level_of(broker& node) {
  return node.connect()
    .get("/health")
    .json()["raft"]["clusterVersion"]
    .GetInt();
}

std::string first_line(const broker& node) {
  std::ifstream in{node.directory() + "/data/FORMAT"};
  std::string line;
  std::getline(in, line);
  return line;
}

} // namespace

TEST_CASE("a new node starts at the newest level, or at QUEEN_FORMAT_HOLD") {
  broker fresh;
  CHECK(level_of(fresh) == queen::newest_level);
  broker held{{{"QUEEN_FORMAT_HOLD", "3"}}};
  CHECK(level_of(held) == 3);
  held.terminate();
  held.change({});
  held.start();
  CHECK(level_of(held) == 3);
}

TEST_CASE("a new cluster starts at the newest level") {
  cluster nodes{3};
  for (int id = 1; id <= 3; ++id)
    CHECK(eventually(
      [&] { return level_of(nodes.node(id)) == queen::newest_level; }));
}

TEST_CASE("a raised format level survives a restart") {
  broker node{{{"QUEEN_FORMAT_HOLD", "1"}}};
  CHECK(level_of(node) == 1);
  auto held = raise(node);
  CHECK(held.status == 409);
  CHECK(held.json()["code"] == "cluster_version");
  CHECK(held.body.find("QUEEN_FORMAT_HOLD") != std::string::npos);
  CHECK(first_line(node) == "queen 1");
  node.terminate();
  node.change({});
  node.start();
  auto raised = raise(node);
  INFO(raised.body);
  CHECK(raised.status == 200);
  CHECK(raised.json()["level"].GetInt() == 2);
  CHECK(level_of(node) == 2);
  CHECK(first_line(node) == "queen 2");
  node.kill();
  node.start();
  CHECK(level_of(node) == 2);
  CHECK(raise(node).status == 200);
}

TEST_CASE("strict and create need level 8, and an expiry mark raises nothing") {
  broker node{{{"QUEEN_FORMAT_HOLD", "7"}, {"QUEEN_CLOCK", "manual"}}};
  auto post = [&](const std::string& path, const std::string& body) {
    return node.connect().call_with_retry("POST", "/api/v1/" + path, body);
  };
  const std::string kv =
    R"("kv":[{"op":"incr","ns":"n","key":"k","delta":1,"forever":true}])";
  const std::pair<std::string, std::string> requests[] = {
    {"transaction", R"({"strict":true,)" + kv + "}"},
    {"steps", R"({"strict":true,"steps":[{)" + kv + "}]}"},
    {"configure", R"({"queue":"new","mode":"create"})"}};
  const auto& [path, body] = requests[GENERATE(0, 1, 2)];
  const auto held = post(path, body);
  CHECK(held.status == 409);
  CHECK(held.json()["code"] == "cluster_version");
  node.terminate();
  node.change({{"QUEEN_CLOCK", "manual"}});
  node.start();

  post("push", R"({"items":[{"queue":"q","payload":1}]})");
  REQUIRE(node.connect().get("/api/v1/pop/queue/q").status == 200);
  post("admin/clock", R"({"advanceMs":3600000})");
  const auto frames = node.connect().get("/api/v1/pop/queue/q?frames=true");
  CHECK(frames.body.starts_with("QPF1"));
  CHECK(frames.body.find(R"("afterExpiry":[true])") != std::string::npos);
  CHECK(level_of(node) == 7);

  CHECK(post(path, body).status == 200);
  CHECK(eventually([&] { return level_of(node) == 8; }));
}

} // namespace format_test
