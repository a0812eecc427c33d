// The needs, events, actors, backup and restore commands against a real node.
// The node uses a manual clock, so the tests do not wait.

#include "tests/client/shared_node.hpp"
#include "tests/support/cluster.hpp"

#include <algorithm>
#include <filesystem>

namespace admin_commands_test {

using namespace queen::test;

namespace {

class manual_clock_node {
public:
  manual_clock_node()
    : broker_{{{"QUEEN_CLOCK", "manual"}}}, queenctl{broker_.port()} {}

  void advance(int minutes) {
    auto response = broker_.connect().post(
      "/api/v1/admin/clock",
      "{\"advanceMs\":" + std::to_string(minutes * 60'000) + "}");
    REQUIRE(response.status == 200);
  }
  void consume(const std::string& queue, const std::string& group, int limit) {
    auto batch =
      require_success(queenctl({"pop", queue, "--cg", group, "--from-mode",
                                "all", "-n", std::to_string(limit)}));
    require_success(queenctl({"ack", "--batch", "-"}, batch.out));
  }

private:
  broker broker_;

public:
  queenctl_runner queenctl;
};

} // namespace

TEST_CASE("needs reports a stalled group until it resumes consuming") {
  manual_clock_node fixture;
  auto needs_reports = [&](int code, const std::string& text) {
    return eventually([&] {
      auto result = fixture.queenctl({"needs", "-o", "table"});
      INFO(result.out << result.err);
      return result.code == code &&
             (result.out.find(text) != std::string::npos);
    });
  };
  // Informational findings do not change the exit code.
  CHECK(needs_reports(0, "Time stands still"));
  require_success(fixture.queenctl({"push", "orders"}, "1\n2\n3\n"));
  fixture.consume("orders", "billing", 1);
  fixture.advance(11);
  CHECK(needs_reports(1, "orders: billing is stalled"));
  fixture.consume("orders", "billing", 2);
  CHECK(needs_reports(0, "Time stands still"));
  CHECK(fixture.queenctl({"needs"}).out.find("orders") == std::string::npos);
}

TEST_CASE("events lists configuration changes, newest first") {
  manual_clock_node fixture;
  auto queenctl = [&](const std::vector<std::string>& arguments) {
    return require_success(fixture.queenctl(arguments)).out;
  };
  queenctl({"queue", "configure", "orders", "--lease-time", "30s"});
  fixture.advance(1);
  queenctl({"queue", "configure", "orders", "--lease-time", "45s"});
  auto events = parsed(queenctl({"events", "--queue", "orders"}));
  REQUIRE(events.IsArray());
  REQUIRE(events.Size() >= 2);
  CHECK(std::string{events[0]["text"].GetString()} == "leaseTime 30 → 45");
  CHECK(std::string{events[0]["kind"].GetString()} == "configured");
  CHECK(eventually([&] { // the node writes its own events in the background
    return queenctl({"events", "--kind", "booted", "-o", "table"})
             .find("node 1") != std::string::npos;
  }));
  CHECK(queenctl({"events", "--queue", "nobody", "-o", "json"}) == "[]\n");
}

TEST_CASE("actors can be listed, shown and passivated") {
  manual_clock_node fixture;
  auto queenctl = [&](const std::vector<std::string>& arguments) {
    return require_success(fixture.queenctl(arguments)).out;
  };
  queenctl({"push", "orders", "--partition", "customer-42", "--data", "1"});
  auto listed = parsed(queenctl({"actors", "list", "--kind", "partition"}));
  REQUIRE(listed.Size() == 1);
  CHECK(std::string{listed[0]["name"].GetString()} == "orders/customer-42");
  std::string id = listed[0]["id"].GetString();
  CHECK(parsed(queenctl({"actors", "show", id})).IsObject());
  CHECK(parsed(queenctl({"actors", "tree"})).IsObject());
  CHECK(queenctl({"actors", "groups", "-o", "table"}).find("leader") !=
        std::string::npos);
  queenctl({"actors", "transactions"});
  CHECK(eventually([&] { // a busy actor is not passivated
    fixture.queenctl({"actors", "passivate", id});
    return queenctl({"actors", "list", "--kind", "partition"}) == "[]\n";
  }));
  require_success(fixture.queenctl({"pop", "orders"})); // reactivates the actor
  CHECK(fixture.queenctl({"actors", "show", "partition/0/999"}).code == 1);
}

TEST_CASE("a node starts from a backup that queenctl created and restored") {
  manual_clock_node fixture;
  require_success(
    fixture.queenctl({"push", "orders", "--data", "{\"total\":12}"}));
  auto directory = fixture.queenctl.home() + "/backup";
  auto backup =
    require_success(fixture.queenctl({"backup", directory, "-o", "table"}));
  CHECK(backup.out.find(directory) != std::string::npos);
  CHECK(std::filesystem::exists(directory + "/MANIFEST.json"));
  CHECK(fixture.queenctl({"backup", directory}).code !=
        0); // never overwrites a backup
  broker restored{{}, broker::deferred{}};
  require_success(fixture.queenctl(
    {"restore", directory, "--dir", restored.directory() + "/data"}));
  restored.start();
  queenctl_runner restored_ctl{restored.port()};
  auto popped = parsed(
    require_success(restored_ctl({"pop", "orders", "--from-mode", "all"})).out);
  CHECK(popped["data"]["total"].GetInt() == 12);
}

} // namespace admin_commands_test
