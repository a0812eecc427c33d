// The limits and the order of a flow policy.

#include "actors/flow/flow_control.hpp"

#include <catch2/catch.hpp>

namespace flow_control_test {

using namespace queen::domain;
using queen::actors::flow_control;

namespace {

constexpr time_us second = 1'000'000, start = 1000 * second;
const uuid lease{{1}};

flow_policy by_key(std::vector<named_key> keys = {}, flow_limits per_key = {}) {
  return {{}, "/", per_key, std::move(keys)};
}

/// Partitions have the ids 1, 2, ..., and lower ones have waited longer.
struct group {
  std::vector<std::string> names{""};
  flow_control flow;
  std::map<std::string, int> leases; // by key

  explicit group(const flow_policy& policy)
    : flow(
        policy, std::nullopt, [this](auto id) { return names.at(id); }, 64) {
    flow.advance(start);
  }
  partition_id create(const std::string& key) {
    names.push_back(key + "/" + std::to_string(1000 + names.size()));
    return names.size() - 1;
  }
  void add(const std::string& key, int partitions = 1) {
    for (; partitions > 0; --partitions) {
      const auto id = create(key);
      flow.add_candidate(id, static_cast<time_us>(id));
    }
  }
  /// Leases the next partition and returns it, or 0. The key "bulk" has batches
  /// of four messages.
  partition_id lease_next() {
    const auto choice = flow.choose(true);
    if (!choice)
      return 0;
    const std::string key{key_of(by_key(), names.at(choice->partition))};
    const uint32_t messages = key == "bulk" ? 4 : 1;
    flow.begin_claim(1, choice->partition, messages, true);
    flow.end_claim(1, messages);
    flow.commit(1);
    cursor_record row;
    row.lease_id = lease;
    row.expires_at = start + 60 * second;
    flow.on_cursor(choice->partition, row);
    flow.close(1);
    ++leases[key];
    return choice->partition;
  }
  /// The number of leases that `pops` pops get.
  int lease_up_to(int pops) {
    int granted = 0;
    while (granted < pops && lease_next() != 0)
      ++granted;
    return granted;
  }
  uint32_t tokens() const {
    return flow.choose(true).value_or(flow_control::choice{}).messages_max;
  }
  flow_control::eviction evict(size_t target) {
    auto evicted = flow.evict(target);
    for (auto id : evicted.partitions)
      flow.remove_candidate(id);
    return evicted;
  }
};

} // namespace

// -- order --------------------------------------------------------------------

TEST_CASE("flow: keys share deliveries in proportion to their weights") {
  group g{by_key({{"a", {}, 3}})};
  g.add("b", 400);
  g.add("a", 400);
  g.lease_up_to(400);
  CHECK(std::abs(g.leases["a"] - 300) <= 1);
}

TEST_CASE("flow: shares are counted in messages, not in leases") {
  group g{by_key()};
  g.add("bulk", 100);
  g.add("single", 100);
  g.lease_up_to(100);
  CHECK(std::abs(g.leases["bulk"] - 20) <= 1);
}

TEST_CASE("flow: priority is strict, and a key's oldest partition is first") {
  group g{by_key({{"high", {}, 1, 9}, {"low", {}, 1000, -1}})};
  for (auto key : {"low", "normal", "high"})
    g.add(key, 2);
  for (partition_id expected : {5, 6, 3, 4, 1, 2})
    CHECK(g.lease_next() == expected);
}

TEST_CASE("flow: an idle key saves no credit") {
  group g{by_key({{"idle"}})};
  g.add("busy", 200);
  g.lease_up_to(100);
  g.add("idle", 100);
  g.lease_up_to(20);
  CHECK(g.leases["idle"] == 10);
}

TEST_CASE("flow: a stream of new keys does not starve a big key") {
  group g{by_key()};
  g.add("big", 100);
  for (int i = 0; i < 100; ++i) {
    g.add(std::to_string(i));
    g.lease_next();
  }
  CHECK(g.leases["big"] >= 10);
  CHECK(g.leases["big"] <= 50);
}

// -- limits -------------------------------------------------------------------

TEST_CASE("flow: a key at its limit is skipped, within the group's limit") {
  auto policy = by_key({{"a", {}, 1, 9}}, {2});
  policy.group.concurrency = 3;
  group g{policy};
  g.add("a", 5);
  g.add("b", 5);
  CHECK(g.lease_up_to(10) == 3);
  CHECK(g.leases["a"] == 2);
  CHECK(g.flow.hold() == hold_reason::concurrency_limit);
  CHECK(g.flow.choose(false)); // autoAck takes no slot
  g.flow.on_lease_ended(1, uuid{{2}});
  CHECK(g.lease_next() == 0);
  g.flow.on_lease_ended(1, lease);
  CHECK(g.lease_next() == 3);
}

TEST_CASE("flow: a claim reserves tokens, and only deliveries take them") {
  group g{{.group = {.rate = {1, 1000, 10}}}};
  g.add("a", 4);
  g.flow.begin_claim(1, 1, 8, true);
  CHECK(g.tokens() == 2);
  g.flow.end_claim(1, 3);
  CHECK(g.tokens() == 7);
  g.flow.close(1); // rolled back
  CHECK(g.tokens() == 10);
  g.flow.begin_claim(2, 2, 8, true);
  g.flow.end_claim(2, 0); // declined
  CHECK(g.tokens() == 10);
  g.lease_next();
  CHECK(g.tokens() == 9);
}

TEST_CASE("flow: a new rate starts full, and a changed one keeps its tokens") {
  group g{{}};
  g.add("a", 10);
  g.flow.change({.group = {.rate = {1, 1000, 3}}}, start);
  CHECK(g.lease_up_to(2) == 2);
  g.flow.change({.group = {.rate = {10, 1000, 50}}}, start);
  CHECK(g.lease_up_to(10) == 1);
  CHECK(g.flow.next_wakeup() == start + second / 10);
}

TEST_CASE("flow: a new separator counts live leases under the new keys") {
  group g{{.per_key = {2}}};
  g.add("a", 5);
  CHECK(g.lease_up_to(3) == 3);
  CHECK(g.flow.change(by_key({}, {2}), start));
  g.flow.on_cursor(1, {});
  CHECK(g.lease_next() == 0);
  g.flow.on_cursor(2, {});
  CHECK(g.lease_next() == 4);
}

TEST_CASE("flow: a group cannot be unloaded while a bucket is refilling") {
  group g{by_key({}, {.rate = {1, 1000, 1}})};
  CHECK(g.flow.is_disposable(start - second));
  CHECK_FALSE(g.flow.is_disposable(start));
  g.add("a");
  g.lease_next();
  CHECK_FALSE(g.flow.is_disposable(start - second));
  g.flow.advance(start + second);
  CHECK(g.flow.is_disposable(start - second));
}

// -- memory -------------------------------------------------------------------

TEST_CASE("flow: eviction takes the newest candidates of the largest keys") {
  group g{by_key()};
  g.add("big", 60);
  g.add("small", 3);
  const auto evicted = g.evict(23);
  CHECK(evicted.partitions.size() == 40);
  CHECK(std::ranges::min(evicted.partitions) == 21);
  CHECK(std::ranges::max(evicted.partitions) == 60);
  CHECK_FALSE(evicted.rescan_from);
  CHECK(g.flow.defer(g.create("big")));
  CHECK_FALSE(g.flow.defer(g.create("small")));
  const auto keys = g.flow.report({{}, "", "", 100}).keys;
  CHECK(keys.at(0).waiting == 61);
  CHECK(keys.at(0).approximate);
  CHECK(keys.at(1).waiting == 3);
}

TEST_CASE("flow: of too many keys, unnamed ones are left to the queue's scan") {
  group g{by_key({{"e"}})};
  for (auto key : {"a", "b", "c", "d", "e"})
    g.add(key);
  const auto evicted = g.evict(3);
  CHECK(evicted.partitions == std::vector<partition_id>{4, 3});
  CHECK(evicted.rescan_from.value_or(0) == 3);
}

TEST_CASE("flow: lower keys wait while a higher key's candidates are read") {
  group g{by_key({{"high", {}, 1, 9}})};
  g.add("high", 2);
  g.add("low");
  g.evict(2);
  CHECK(g.lease_up_to(2) == 1);
  CHECK(g.flow.next_key_scan().value().from == g.names[2]);
  g.flow.key_scanned("high", std::nullopt, 0);
  CHECK(g.lease_next() == 3);
}

// Otherwise every arrival behind the scan would cause another pass.
TEST_CASE("flow: a spilled key without candidates takes a new one at once") {
  group g{by_key()};
  g.add("a", 2);
  g.evict(1);
  g.lease_next();
  CHECK_FALSE(g.flow.defer(g.create("a")));
}

} // namespace flow_control_test
