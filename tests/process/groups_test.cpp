// Several raft groups on three nodes: each node leads some of them, a tenant is
// in one, and one sync of a node's disk is for all.

#include "tests/process/steps.hpp"
#include "tests/support/cluster.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <thread>

namespace groups_test {

using namespace queen::test;

namespace {

constexpr uint32_t groups = 16;

/// The tenant that is pinned to a group.
std::string tenant_of(uint32_t group) {
  return "00000000-0000-0000-0000-0000000000" + std::to_string(10 + group);
}

broker::environment with_groups() {
  std::string pinned;
  for (uint32_t g = 0; g < groups; ++g)
    pinned += (g ? "," : "") + tenant_of(g) + "=" + std::to_string(g);
  return {{"QUEEN_RAFT_GROUPS", std::to_string(groups)},
          {"QUEEN_TENANT_GROUPS", pinned},
          {"QUEEN_TENANCY_HEADER", "true"},
          {"QUEEN_KV_TRUSTED_PROXY", "true"}};
}

// Of the default tenant, whose log also has what happened in the cluster.
constexpr uint32_t events_group = 11;

// Group g prefers node g mod n.
void wait_until_spread(cluster& nodes) {
  REQUIRE(eventually([&] {
    auto health = nodes.node(1).connect().get("/health");
    if (health.status != 200)
      return false;
    auto text = health.json();
    auto all = text["raft"]["groups"].GetArray();
    return all.Size() == groups &&
           std::all_of(all.begin(), all.end(), [](auto& g) {
             return g["leader"].GetUint() == g["group"].GetUint() % 3 + 1;
           });
  }));
}

// Of each group, in the newest term that a node knows.
struct log_end {
  uint64_t term = 0, commit = 0;
  auto operator<=>(const log_end&) const = default;
};

std::vector<log_end> log_ends(cluster& nodes) {
  std::vector<log_end> out(groups);
  for (int id = 1; id <= 3; ++id) {
    auto text = nodes.node(id).connect().get("/health").json();
    for (auto& g : text["raft"]["groups"].GetArray()) {
      auto& end = out[g["group"].GetUint()];
      end = std::max(end, {g["term"].GetUint64(), g["commit"].GetUint64()});
    }
  }
  return out;
}

/// Returns the response if the step failed, and nothing otherwise.
std::string step_failure(client& api, uint32_t group, const std::string& id) {
  const auto got =
    api.call_with_retry("POST", "/api/v1/transaction", step_body(id, 0),
                        "x-queen-tenant: " + tenant_of(group) + "\r\n");
  // If its marker exists, an earlier attempt has committed.
  const bool is_done =
    got.status == 200 && (got.body.contains("\"success\":true") ||
                          got.body.contains("kv_precondition"));
  return is_done ? "" : std::to_string(got.status) + " " + got.body;
}

/// Returns the ends of the logs once each includes its leader's first entry.
std::vector<log_end> settled_log_ends(cluster& nodes) {
  std::vector<log_end> ends;
  REQUIRE(eventually([&] {
    const auto before = log_ends(nodes);
    // A leader responds to a read only after it has committed in its term.
    auto api = nodes.node(1).connect();
    for (uint32_t g = 0; g < groups; ++g)
      if (api
            .call("GET", "/api/v1/kv/count/w0", {},
                  "x-queen-tenant: " + tenant_of(g) + "\r\n")
            .status != 200)
        return false;
    ends = log_ends(nodes);
    return std::ranges::equal(before, ends, {}, &log_end::term, &log_end::term);
  }));
  return ends;
}

/// Makes one call at a time in each group, so that no sync can be shared within
/// a group. Returns the highest number of syncs on a node.
uint64_t most_syncs(cluster& nodes, int steps, int sync_ms) {
  for (int id = 1; id <= 3; ++id) {
    nodes.node(id).machine().sync_takes_ms = sync_ms;
    nodes.node(id).machine().syncs = 0;
  }
  std::vector<std::string> failures(groups);
  std::vector<std::thread> tenants;
  for (uint32_t g = 0; g < groups; ++g)
    tenants.emplace_back([&, g] {
      auto api = nodes.node(static_cast<int>(g) % 3 + 1).connect();
      for (int i = 0; i < steps; ++i)
        failures[g] +=
          step_failure(api, g, "w0-" + std::to_string(sync_ms * steps + i));
    });
  for (auto& t : tenants)
    t.join();
  CHECK(failures == std::vector<std::string>(groups));
  uint64_t most = 0;
  for (int id = 1; id <= 3; ++id)
    most = std::max<uint64_t>(most, nodes.node(id).machine().syncs);
  return most;
}

} // namespace

TEST_CASE("with 16 raft groups each node leads some, and a tenant's calls stay "
          "in one") {
  cluster nodes{3, with_groups()};
  wait_until_spread(nodes);
  for (uint32_t g = 0; g < groups; ++g) {
    auto api = nodes.node(1).connect();
    REQUIRE(step_failure(api, g, "w0-first") == "");
  }
  for (uint32_t g = 0; g < groups; ++g) {
    auto before = settled_log_ends(nodes);
    auto api = nodes.node(static_cast<int>(g) % 3 + 1).connect();
    for (int i = 0; i < 3; ++i)
      REQUIRE(step_failure(api, g, "w0-" + std::to_string(i)) == "");
    auto after = log_ends(nodes);
    for (uint32_t other = 0; other < groups; ++other) {
      INFO("group " << other << ", and the tenant's is " << g);
      // A new leader begins with an entry of its own, and may have been asked
      // again what the last one did not answer.
      if (after[other].term != before[other].term)
        continue;
      auto entries = after[other].commit - before[other].commit;
      uint64_t asked = other == g ? 3 : 0;
      CHECK((entries == asked || (other == events_group && entries > asked)));
    }
  }
  // Each has what it wrote, under the same names as all others.
  for (uint32_t g = 0; g < groups; ++g) {
    auto got = nodes.node(static_cast<int>(g + 1) % 3 + 1)
                 .connect()
                 .call_with_retry("GET", "/api/v1/kv/count/w0", {},
                                  "x-queen-tenant: " + tenant_of(g) + "\r\n");
    CHECK(got.json()["value"].GetInt() == 4);
  }
}

TEST_CASE("the raft groups of a node share its syncs") {
  cluster nodes{3, with_groups()};
  wait_until_spread(nodes);
  // Only a sync that takes longer than a call can be shared. Without sharing,
  // each entry would have its own sync at any speed.
  constexpr int steps = 20, syncs_max = groups * steps / 2;
  auto syncs = most_syncs(nodes, steps, 50);
  for (int sync_ms = 100; syncs >= syncs_max && sync_ms <= 200; sync_ms *= 2)
    syncs = most_syncs(nodes, steps, sync_ms);
  CHECK(syncs < syncs_max);
}

} // namespace groups_test
