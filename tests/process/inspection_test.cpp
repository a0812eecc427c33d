// The inspection API shows work in progress on running nodes without disturbing
// it.

#include "tests/support/cluster.hpp"

#include <catch2/catch.hpp>

#include <atomic>
#include <future>
#include <set>
#include <thread>

namespace inspection_test {

using namespace queen::test;

namespace {

const std::string admin = "/api/v1/admin";

std::string push_body(const std::string& partition, int payload) {
  return R"({"items":[{"queue":"orders","partition":")" + partition +
         R"(","payload":)" + std::to_string(payload) + "}]}";
}

/// Reads all pages of the actor list and the details of one actor per page.
/// Returns the number of actors.
size_t inspect_all(client& api, const std::string& query) {
  std::set<std::string> seen;
  std::string after;
  do {
    auto response = api.get(admin + "/actors?limit=20" + query +
                            (after.empty() ? "" : "&after=" + after));
    REQUIRE(response.status == 200);
    auto page = response.json();
    for (auto& actor : page["actors"].GetArray())
      seen.insert(actor["id"].GetString());
    if (page["actors"].Size() != 0) {
      std::string id = page["actors"][0]["id"].GetString();
      auto detail = api.get(admin + "/actors/" + id);
      CHECK(
        (detail.status == 200 || detail.status == 404)); // it may have exited
    }
    auto& next = page["nextAfter"];
    after = next.IsNull() ? "" : next.GetString();
  } while (!after.empty());
  return seen.size();
}

/// The request id of a slow transaction that has a vote, or an empty string.
/// The broker's own transactions may be waiting too.
std::string waiting_request(client& api) {
  auto page = api.get(admin + "/actors?kind=transaction&state=active").json();
  if (!page.HasMember("actors"))
    return {};
  for (auto& actor : page["actors"].GetArray()) {
    auto response = api.get(admin + "/actors/" + actor["id"].GetString());
    if (response.status != 200)
      continue;
    auto body = response.json();
    auto& details = body["details"];
    if (details.HasMember("requestId") &&
        details["tookUs"].GetInt() >= 100000 && !details["votes"].Empty() &&
        details["votes"][0]["vote"] == "yes")
      return details["requestId"].GetString();
  }
  return {};
}

/// Pushes while the followers are paused. Returns whether a transaction was
/// shown waiting, and then as slow. The leader may step down before that.
bool shows_blocked_push(cluster& nodes) {
  const auto leader = nodes.wait_for_leader();
  const auto other = leader % 3 + 1, third = other % 3 + 1;
  const auto push = [&] {
    return nodes.node(leader)
      .connect()
      .call_with_retry("POST", "/api/v1/push", push_body("a", 1))
      .status;
  };
  REQUIRE(push() == 201);
  auto api = nodes.node(leader).connect();
  nodes.pause(other);
  nodes.pause(third);
  auto status = std::async(std::launch::async, push);
  std::string request;
  eventually([&] {
    request = waiting_request(api);
    return !request.empty() || nodes.leader() != leader;
  });
  nodes.resume(other);
  nodes.resume(third);
  CHECK(status.get() == 201);
  const auto slow = api.get(admin + "/transactions/recent?verdict=slow");
  return !request.empty() && slow.body.find(request) != std::string::npos;
}

} // namespace

TEST_CASE("inspecting every actor under load loses and blocks no write") {
  constexpr int writers = 3, partitions = 10;
  const auto messages = static_cast<int>(scale("LOOKS", 300));
  broker node;
  std::atomic<int> working{writers};
  std::vector<std::thread> threads;
  std::atomic<int> rejected{0};
  for (int w = 0; w < writers; ++w)
    threads.emplace_back([&, w] {
      auto api = node.connect();
      for (int i = 0; i < messages; ++i)
        if (api
              .post("/api/v1/push",
                    push_body("p" + std::to_string((i + w) % partitions), i))
              .status != 201)
          ++rejected;
      --working;
    });
  auto api = node.connect();
  size_t rounds = 0;
  do {
    inspect_all(api, "");
    CHECK(api.get(admin + "/tree").status == 200);
    CHECK(api.get(admin + "/groups").status == 200);
    CHECK(api.get(admin + "/transactions/recent").status == 200);
    ++rounds;
  } while (working != 0);
  for (auto& thread : threads)
    thread.join();
  CHECK(rounds > 0);
  CHECK(rejected == 0);
  CHECK(inspect_all(api, "&kind=partition") == partitions);
  auto depth = api.get("/api/v1/resources/queues/orders/depth").json();
  CHECK(depth["pending"].GetInt() == writers * messages);
}

TEST_CASE("an operator sees a transaction wait for a majority and transfers "
          "leadership") {
  // Long enough that the leader stays in office while its followers are paused.
  cluster nodes{3, {{"QUEEN_RAFT_ELECTION_MS", "4000"}}};
  REQUIRE(eventually([&] { return shows_blocked_push(nodes); }));

  const auto leader = nodes.settle_leadership();
  auto transfer_body = R"({"to":)" + std::to_string(leader % 3 + 1) + "}";
  auto moved = nodes.node(leader).connect().post(admin + "/groups/0/transfer",
                                                 transfer_body);
  INFO(moved.body);
  CHECK(moved.status == 200);
  // A follower's error names the leader.
  bool names_leader = eventually([&] {
    auto current_leader = nodes.wait_for_leader();
    auto follower = current_leader % 3 + 1;
    auto response = nodes.node(follower).connect().post(
      admin + "/groups/0/transfer",
      R"({"to":)" + std::to_string(follower) + "}");
    return response.status == 409 &&
           response.body.find("not_leader") != std::string::npos &&
           response.body.find("node " + std::to_string(current_leader) +
                              " leads") != std::string::npos;
  });
  CHECK(names_leader);
}

} // namespace inspection_test
