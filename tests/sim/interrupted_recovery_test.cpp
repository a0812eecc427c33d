// Forced recoveries of several members that lose nodes before they serve.
// QUEEN_TEST_SEEDS=N tries N seeds instead of 60.

#include "actors/domain/due_gap.hpp"
#include "actors/domain/meta_rows.hpp"
#include "actors/domain/stored_rows.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/network.hpp"
#include "tests/sim/write_ledger.hpp"

#include <catch2/catch.hpp>

#include <cstdlib>

namespace interrupted_recovery_test {

using namespace queen;
using namespace queen::sim;
using raft::node_id;

namespace {

world::options options_of(uint64_t seed) {
  world::options out;
  out.seed = seed;
  out.nodes = seed % 5 == 0 ? 5 : 3;
  out.groups = seed % 3 == 0 ? 2 : 1;
  out.checkpoint_bytes = seed % 2 == 0 ? 1 << 30 : 0;
  out.beyond_fault_model = true;
  return out;
}

class recovering_cluster {
public:
  explicit recovering_cluster(uint64_t seed)
    : world_(options_of(seed)), chance_(seed),
      survivors_(1 + chance_() % world_.nodes()) {
    for (node_id id = 1; id <= world_.nodes(); ++id) {
      nodes_.push_back(id);
      world_.switch_on(id);
    }
    ledger_.use_nodes(nodes_);
    ledger_.start();
  }
  ~recovering_cluster() { world_.end_clients(); }
  recovering_cluster(const recovering_cluster&) = delete;
  recovering_cluster& operator=(const recovering_cluster&) = delete;

  const std::vector<node_id>& nodes() const { return nodes_; }
  domain::uuid id() const {
    return *actors::cluster_of(world_.leader_store(0));
  }
  const complaints& faults() const { return world_.complaints_so_far(); }

  std::string take_logs() {
    std::string out;
    for (const auto id : nodes_)
      for (const auto& line : world_.at_node(id).take_warnings())
        out += "n" + std::to_string(id) + ": " + line + "\n";
    return out;
  }

  bool serves() {
    const auto since = world_.now_us();
    const auto has_served = [&] {
      for (uint32_t group = 0; group < world_.groups(); ++group)
        if (!world_.leader_of(group))
          return false;
      return ledger_.served_since(since);
    };
    while (!has_served() && world_.now_us() < since + limit_us)
      world_.run_until(world_.now_us() + second / 4);
    return has_served();
  }

  /// Empties all nodes but the first few, and starts them with the setting.
  void force_recovery() {
    world_.run_until_whole(limit_us);
    ledger_.use_nodes({});
    ledger_.keep_only({});
    const bool sets_everywhere = chance_() % 2 == 0;
    for (const auto id : nodes_) {
      world_.switch_off(id);
      world_.at_node(id).set_recover(sets_everywhere || id <= survivors_);
      if (id > survivors_)
        world_.at_node(id).wipe();
    }
    world_.wires().drop_in_flight();
    for (const auto id : nodes_)
      world_.switch_on(id);
    ledger_.use_nodes(nodes_);
  }

  /// Each survivor must first start without the setting.
  void force_another_recovery() {
    for (node_id id = 1; id <= survivors_; ++id) {
      world_.switch_off(id);
      world_.at_node(id).set_recover(false);
      world_.switch_on(id);
    }
    force_recovery();
  }

  /// Restarts the next leader a few steps into its term, or any node before.
  void interrupt() {
    const auto until = world_.now_us() + limit_us;
    const bool awaits_leader = chance_() % 4 != 0;
    while (awaits_leader && any_leader() == 0 && world_.now_us() < until)
      world_.step();
    for (auto steps = chance_() % 200; steps > 0; --steps)
      world_.step();
    const auto leader = any_leader();
    restart(leader != 0 ? leader : nodes_[chance_() % nodes_.size()]);
  }

  /// It may come back without the setting.
  void restart(node_id id) {
    if (chance_() % 2 == 0)
      world_.at_node(id).set_recover(false);
    world_.crash(id, static_cast<int64_t>(chance_() % (4 * second)));
  }

  /// By Raft group, at its leader; 0 before the first gap.
  std::vector<uint64_t> first_versions() const {
    std::vector<uint64_t> out;
    const auto key = domain::key::meta(actors::versions_from_row);
    for (uint32_t group = 0; group < world_.groups(); ++group)
      out.push_back(domain::read_row<uint64_t>(world_.leader_store(group), key)
                      .value_or(0));
    return out;
  }

  bool leaders_have_due_gaps() const {
    for (uint32_t group = 0; group < world_.groups(); ++group)
      if (!domain::due_gaps(world_.leader_store(group)).empty())
        return true;
    return false;
  }

private:
  static constexpr int64_t limit_us = 40 * second;

  node_id any_leader() {
    for (const auto id : nodes_)
      for (uint32_t group = 0; group < world_.groups(); ++group)
        if (auto* node = world_.at_node(id).node();
            node && node->status(group).leads.load())
          return id;
    return 0;
  }

  world world_;
  std::mt19937_64 chance_;
  uint64_t survivors_;
  write_ledger ledger_{world_};
  std::vector<node_id> nodes_;
};

void check_restarts(recovering_cluster& cluster) {
  const auto versions = cluster.first_versions();
  for (const auto id : cluster.nodes()) {
    cluster.restart(id);
    REQUIRE(cluster.serves());
    CHECK(cluster.first_versions() == versions);
    CHECK_FALSE(cluster.leaders_have_due_gaps());
  }
}

/// Returns whether every member took part in the recovery.
bool check_recovery(uint64_t seed, uint64_t interruptions) {
  recovering_cluster cluster{seed};
  REQUIRE(cluster.serves());
  const auto former_id = cluster.id();
  cluster.force_recovery();
  for (auto round = interruptions; round > 0; --round)
    cluster.interrupt();
  bool serves = cluster.serves();
  auto logs = cluster.take_logs();
  // The setting was removed before a survivor had stored its log's authority.
  if (!serves && logs.find("accept that log") != std::string::npos) {
    cluster.force_another_recovery();
    serves = cluster.serves();
    logs += cluster.take_logs();
  }
  INFO(logs);
  if (serves && cluster.id() != former_id) {
    const auto versions = cluster.first_versions();
    CHECK(std::count(versions.begin(), versions.end(), 0) == 0);
  }
  // If a member restarts during the first election, a survivor may not see the
  // winner's candidacy. It then returns to the former cluster, and stops.
  const bool is_whole =
    logs.find("has started without this node") == std::string::npos;
  if (is_whole) {
    REQUIRE(serves);
    check_restarts(cluster);
  }
  CHECK(cluster.faults() == complaints{});
  return is_whole;
}

uint64_t seed_count() {
  const char* wanted = std::getenv("QUEEN_TEST_SEEDS");
  return wanted ? std::stoull(wanted) : 60;
}

} // namespace

TEST_CASE("an interrupted recovery leaves its gap in key versions before it "
          "serves, and none afterwards") {
  const auto seeds = seed_count();
  uint64_t whole = 0;
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    CAPTURE(seed);
    whole += check_recovery(seed, 1 + seed % 4) ? 1 : 0;
  }
  CHECK(whole > seeds / 2);
}

TEST_CASE("every member takes part in a recovery that is not interrupted") {
  for (uint64_t seed = 1; seed <= seed_count(); ++seed) {
    CAPTURE(seed);
    CHECK(check_recovery(seed, 0));
  }
}

} // namespace interrupted_recovery_test
