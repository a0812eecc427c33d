// What a platform needs from a node: probes, metrics by content negotiation,
// scheduled backups and the expiry of certificates.

#include "tests/process/backups.hpp"
#include "tests/support/cluster.hpp"

#include <catch2/catch.hpp>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <set>
#include <thread>

namespace platform_test {

using namespace queen::test;
namespace fs = std::filesystem;

namespace {

template <class Condition>
bool eventually(Condition condition) {
  for (int attempt = 0; attempt < 1800; ++attempt) {
    if (condition())
      return true;
    std::this_thread::sleep_for(std::chrono::milliseconds{50});
  }
  return false;
}

bool contains(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

/// A node on the manual clock that takes a backup every hour and keeps two.
class scheduled_node {
public:
  scheduled_node() : node{{}, broker::deferred{}} {
    node.change({{"QUEEN_CLOCK", "manual"},
                 {"QUEEN_BACKUP_DIR", directory()},
                 {"QUEEN_BACKUP_CRON", "@hourly"},
                 {"QUEEN_BACKUP_KEEP", "2"}});
  }

  std::string directory() const { return node.directory() + "/backups"; }
  std::set<std::string> entries() const {
    std::set<std::string> names;
    for (const auto& entry : fs::directory_iterator{directory()})
      names.insert(entry.path().filename());
    return names;
  }
  std::string get(const std::string& path) const {
    return node.connect().get(path).body;
  }
  /// A string of the node's backup status; empty if it is null.
  std::string status(const char* field) const {
    const auto report = node.connect().get("/api/v1/raft/status").json();
    const auto& value = report["backup"][field];
    return value.IsNull() ? "" : value.GetString();
  }
  void advance_an_hour() const {
    REQUIRE(node.connect()
              .post("/api/v1/admin/clock", R"({"advanceMs":3600000})")
              .status == 200);
  }
  void await_next_backup() const {
    const auto before = status("lastSuccessAt");
    advance_an_hour();
    REQUIRE(eventually([&] { return status("lastSuccessAt") != before; }));
  }

  broker node;
};

} // namespace

TEST_CASE("a node without a quorum is live but not healthy") {
  cluster nodes{3};
  nodes.node(1).kill();
  nodes.node(2).kill();
  auto api = nodes.node(3).connect();
  REQUIRE(eventually([&] { return api.get("/health").status == 503; }));
  CHECK(api.get("/livez").status == 200);
}

TEST_CASE("a node serves the OpenAPI document of its version") {
  const broker node;
  const auto document = node.connect().get("/openapi.json").json();
  CHECK(document["openapi"] == "3.1.0");
  CHECK(document["paths"].HasMember("/api/v1/transaction"));
}

TEST_CASE(
  "/metrics is in the Prometheus format for a client that asks for it") {
  const broker node;
  auto api = node.connect();
  auto scraped = api.call("GET", "/metrics", {}, "Accept: text/plain\r\n");
  CHECK(scraped.headers["content-type"].starts_with("text/plain"));
  CHECK(contains(scraped.body, "\nqueen_uptime_seconds "));
  CHECK(api.get("/metrics").json().HasMember("uptime"));
}

TEST_CASE("scheduled backups are taken and pruned, and can be restored") {
  scheduled_node source;
  fs::create_directories(source.directory() + "/manual/group-0");
  source.node.start();
  CHECK(source.status("lastSuccessAt").empty());
  REQUIRE(source.node.connect()
            .post("/api/v1/push", R"({"items":[{"queue":"q","payload":12}]})")
            .status == 201);
  source.await_next_backup();
  REQUIRE(source.entries().size() == 2);
  const auto first = *source.entries().rbegin();
  source.await_next_backup();
  CHECK(source.entries().contains(first));
  source.await_next_backup();
  const auto kept = source.entries();
  CHECK(kept.size() == 3);
  CHECK(kept.contains("manual"));
  CHECK_FALSE(kept.contains(first));
  CHECK(contains(source.get("/metrics/prometheus"),
                 "\nqueen_backup_age_seconds 0"));
  CHECK(contains(source.get("/api/v1/admin/backups/schedule"), *kept.rbegin()));

  broker restored{{}, broker::deferred{}};
  REQUIRE(restore(restored, source.directory() + "/" + *kept.rbegin()).first ==
          0);
  restored.start();
  CHECK(contains(restored.connect().get("/api/v1/pop/queue/q").body,
                 R"("data":12)"));
}

TEST_CASE("a backup that was missed while the node was down is taken at once") {
  scheduled_node source;
  const auto old = source.directory() + "/queen-20200101T000000Z-node1";
  source.node.start();
  REQUIRE(back_up(source.node, old).status == 200);
  REQUIRE(source.node.terminate() == 0);
  source.node.start();
  CHECK(eventually(
    [&] { return !source.status("lastSuccessAt").starts_with("2020"); }));
  CHECK(source.entries().size() == 2);
}

TEST_CASE("a failing backup is reported, removes nothing and is retried") {
  scheduled_node source;
  source.node.start();
  source.await_next_backup();
  const auto before = source.entries();
  const auto moved = source.directory() + ".moved";
  fs::rename(source.directory(), moved);
  std::ofstream{source.directory()} << "a file in the way";
  source.advance_an_hour();
  REQUIRE(eventually([&] { return !source.status("lastError").empty(); }));
  CHECK(contains(source.get("/metrics/prometheus"),
                 "\nqueen_backup_failures_total 1"));
  CHECK(eventually([&] {
    return contains(source.get("/api/v1/needs"), R"("id":"backup/1")");
  }));
  fs::remove(source.directory());
  fs::rename(moved, source.directory());
  CHECK(source.entries() == before);
  source.await_next_backup();
  CHECK(source.status("lastError").empty());
}

TEST_CASE("a backup directory inside the data directory stops the boot") {
  broker node{{}, broker::deferred{}};
  const auto [status, output] = node.start_expecting_failure(
    {{"QUEEN_BACKUP_DIR", node.directory() + "/data/backups"}});
  CHECK(status == 1);
  CHECK(contains(output, "lies in the data directory"));
}

TEST_CASE("a backup beside lost+found is taken and restored") {
  const broker source;
  const auto volume = source.directory() + "/volume";
  fs::create_directories(volume + "/lost+found");
  REQUIRE(back_up(source, volume).status == 200);
  const broker restored{{}, broker::deferred{}};
  CHECK(restore(restored, volume).first == 0);
}

} // namespace platform_test
