// Pops under a flow policy, and backlogs that do not fit in memory.

#include "actors/consumer_group/consumer_group_state.hpp"

#include <catch2/catch.hpp>

namespace consumer_group_flow_test {

using namespace queen::actors;
using namespace queen::domain;

namespace {

constexpr time_us second = 1'000'000, start = 1000 * second;
constexpr size_t candidates_max = 16;
using lines = std::vector<std::string>;

/// Plays the actor and the store. Partitions have the ids 1, 2, ..., and lower
/// ones have waited longer.
struct group {
  consumer_group_state state{candidates_max};
  time_us now = start;
  std::vector<std::string> names{""};
  std::vector<time_us> pushed_at{0};
  std::map<std::string, partition_id> unconsumed;
  offset_t messages = 1; // in every partition; if more, they keep arriving
  partition_id last_claimed = 0;

  group() { state.forget_all(); }
  explicit group(const flow_policy& policy) : group() { start_flow(policy); }

  void start_flow(const flow_policy& policy, std::set<ticket_id> busy = {}) {
    state.startup().start(std::make_unique<flow_control>(
                            policy, std::nullopt,
                            [this](auto id) { return names.at(id); },
                            candidates_max),
                          std::move(busy));
  }
  void push(int partitions, const std::string& key = "a") {
    for (; partitions > 0; --partitions) {
      const partition_id id = names.size();
      names.push_back(key + "/" + std::to_string(10'000 + id));
      unconsumed[names.back()] = id;
      state.partitions().appended(id, messages, pushed_at.emplace_back(id));
    }
  }
  pop_limits waiting() const {
    pop_limits limits;
    limits.wait = true;
    limits.deadline = now + 30 * second;
    return limits;
  }

  /// Performs the scans, and returns a line for every other action.
  lines next() {
    lines out;
    for (auto actions = state.next(now); !actions.empty();
         actions = state.next(now))
      for (const auto& action : actions)
        if (const auto* claim = std::get_if<start_claim>(&action))
          out.push_back(std::to_string(claim->ticket) + " claims " +
                        std::to_string(last_claimed = claim->partition) +
                        " for " + std::to_string(claim->batch));
        else if (const auto* probe = std::get_if<probe_lease>(&action))
          out.push_back("probes " + std::to_string(probe->partition));
        else if (const auto* empty = std::get_if<reply_empty>(&action))
          out.push_back(std::to_string(empty->ticket) + " is empty");
        else if (std::holds_alternative<scan_partitions>(action))
          scan_queue();
        else if (std::holds_alternative<scan_for_flow>(action))
          scan_flow();
    return out;
  }
  void scan_queue() {
    auto id = state.partitions().scan().from();
    for (auto end = id + candidate_scan::slice_rows;
         id < end && id < names.size(); ++id)
      if (unconsumed.contains(names[id]))
        state.partitions().scanned(id, 0, messages, pushed_at[id], nullptr, now,
                                   true);
    state.partitions().scan_ended(id, id >= names.size(), now);
  }
  void scan_flow() {
    if (state.startup().counts_leases())
      state.startup().leases_counted();
    else if (const auto scan = state.flow()->next_key_scan())
      scan_key(*scan);
    state.startup().end_slice();
  }
  void scan_key(const flow_control::key_scan& scan) {
    auto row = unconsumed.lower_bound(std::max(scan.from, scan.key + "/"));
    const auto end = unconsumed.lower_bound(scan.key + "0");
    size_t rows = 0;
    for (; row != end && rows < scan.rows_max; ++row, ++rows)
      state.partitions().scanned(row->second, 0, messages,
                                 pushed_at[row->second], nullptr, now);
    state.flow()->key_scanned(
      scan.key, row == end ? std::nullopt : std::optional{row->first}, rows);
  }

  /// Grants and commits a lease of ten seconds on one message.
  void grant(ticket_id ticket, partition_id partition) {
    state.claimed(ticket, partition, claims::granted{1}, now);
    next();
    cursor_record row;
    row.lease_id = uuid{{1}};
    row.expires_at = now + 10 * second;
    state.partitions().cursor_moved(partition, row, now);
    state.close(ticket);
  }
  void ack(partition_id partition) {
    if (messages == 1)
      unconsumed.erase(names[partition]);
    else
      pushed_at[partition] = now;
    cursor_record row;
    row.cursor = 1;
    state.partitions().cursor_moved(partition, row, now);
  }
  /// Pops without waiting, and returns the leased partition or 0.
  partition_id lease() {
    last_claimed = 0;
    state.open(100, {});
    next();
    const auto partition = last_claimed;
    partition != 0 ? grant(100, partition) : state.close(100);
    return partition;
  }
  partition_id consume() {
    const auto partition = lease();
    if (partition != 0)
      ack(partition);
    return partition;
  }
};

const flow_policy by_key{.key_separator = "/"};

} // namespace

// -- limits -------------------------------------------------------------------

TEST_CASE("flow pop: a waiting pop wakes at its token, and not earlier") {
  group g{{.group = {.rate = {1, 1000, 1}}}};
  g.push(2);
  CHECK(g.consume() == 1);
  CHECK(g.consume() == 0);
  auto limits = g.waiting();
  limits.batch = 10;
  g.state.open(1, limits);
  CHECK(g.next().empty());
  CHECK(g.state.throttled_by() == hold_reason::rate_limit);
  CHECK(g.state.next_wakeup() == start + second);
  g.now = start + second - 1;
  CHECK(g.next().empty());
  ++g.now;
  CHECK(g.next() == lines{"1 claims 2 for 1"});
}

TEST_CASE("flow pop: only a probe frees the slot of an expired lease") {
  group g{{.group = {1}}};
  g.push(2);
  CHECK(g.lease() == 1);
  g.state.open(1, g.waiting());
  CHECK(g.next().empty());
  g.now = g.state.next_wakeup();
  CHECK(g.now == start + 10 * second);
  CHECK(g.next() == lines{"probes 1"});
  g.state.flow()->on_probed(1, start + 15 * second); // it was extended
  CHECK(g.next().empty());
  g.now = g.state.next_wakeup();
  CHECK(g.now == start + 15 * second);
  CHECK(g.next() == lines{"probes 1"});
  g.state.flow()->on_probed(1, 0);
  CHECK(g.next() == lines{"1 claims 2 for 1"});
}

TEST_CASE("flow pop: a claim that precedes the policy counts against it") {
  group g;
  g.push(3);
  g.state.open(1, {});
  CHECK(g.next() == lines{"1 claims 1 for 1"});
  g.start_flow({.group = {2}}, {1});
  g.state.open(2, g.waiting());
  g.state.open(3, g.waiting());
  CHECK(g.next().empty());
  g.grant(1, 1);
  CHECK(g.next() == lines{"2 claims 2 for 1"});
  g.state.startup().end();
  CHECK(g.next() == lines{"3 claims 3 for 1"});
}

TEST_CASE("flow pop: a pop is not empty while a claim may return its slot") {
  group g{{.group = {1}}};
  g.push(2);
  g.state.open(1, g.waiting());
  CHECK(g.next() == lines{"1 claims 1 for 1"});
  g.state.open(2, {});
  CHECK(g.next().empty());
  g.state.claimed(1, 1, {}, g.now); // declined
  CHECK(g.next() == lines{"1 claims 2 for 1", "2 is empty"});
}

TEST_CASE("flow pop: a named pop waits for a slot, an autoAck pop does not") {
  group g{{.group = {1}}};
  g.push(3);
  CHECK(g.lease() == 1);
  auto named = g.waiting(), auto_ack = g.waiting();
  named.only = 3;
  auto_ack.leases = false;
  g.state.open(1, named);
  g.state.open(2, auto_ack);
  CHECK(g.next() == lines{"2 claims 2 for 1"});
  g.ack(1);
  CHECK(g.next() == lines{"1 claims 3 for 1"});
}

// -- large backlogs -----------------------------------------------------------

TEST_CASE("flow pop: spilled partitions return, and hide no other key") {
  group g{by_key};
  g.push(100, "big");
  g.push(1, "small");
  CHECK(g.state.partitions().ready().size() <= candidates_max);
  CHECK(g.consume() == 1);
  CHECK(g.consume() == 101);
  partition_id expected = 2;
  while (g.consume() == expected)
    ++expected;
  CHECK(expected == 101);
}

TEST_CASE("flow pop: keys that were dropped from memory are found again") {
  group g{flow_policy{}};
  g.push(100);
  for (int i = 0; i < 100; ++i, g.now += second)
    g.consume();
  CHECK(g.unconsumed.empty());
}

TEST_CASE("flow pop: busy partitions do not starve spilled ones of their key") {
  group g{by_key};
  g.messages = 1000;
  g.push(40);
  std::set<partition_id> served;
  for (int i = 0; i < 80; ++i) // two rounds
    served.insert(g.consume());
  CHECK(served.size() == 40);
}

TEST_CASE("pop: new messages do not hide an old backlog") {
  group g;
  if (GENERATE(false, true))
    g.start_flow(by_key);
  g.push(24);
  for (int i = 0; i < candidate_scan::slice_rows + 24; ++i) {
    g.push(1);
    g.consume();
  }
  CHECK(g.unconsumed.begin()->second > 24);
}

TEST_CASE("pop: a named pop follows a partition that is created again") {
  group g;
  auto limits = g.waiting();
  limits.name = "p";
  limits.only = 7;
  g.state.open(1, limits);
  CHECK(g.next().empty());
  g.state.pops().bind("p", 9);
  g.state.pops().bind("p", 7); // a late notification
  g.state.partitions().appended(9, 1, g.now);
  CHECK(g.next() == lines{"1 claims 9 for 1"});
  g.state.close(1);
  CHECK_FALSE(g.state.pops().is_named("p"));
}

} // namespace consumer_group_flow_test
