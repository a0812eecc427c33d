// Each diagnostic rule detects its own cause and reports it once.

#include "actors/diagnostics/rules/partition_sample.hpp"
#include "actors/diagnostics/rules/rules.hpp"
#include "tests/unit/actors/committed.hpp"

#include <functional>
#include <set>

namespace rules_test {

using namespace queen;
using namespace queen::domain;
using namespace queen::actors::diagnostics;
using queen::test::second;
using queen::test::uuid_of;

namespace {

constexpr time_us minute = 60 * second, day = 1440 * minute;
constexpr time_us now = 100 * day;

/// Three nodes and a consumer group that lags by one second.
facts healthy() {
  facts out;
  out.now = now;
  for (uint64_t id = 1; id <= 3; ++id) {
    auto& node = out.nodes.emplace_back();
    node.id = id;
    node.responded = true;
    node.disk_used_percent = 50;
    node.disk_high_percent = 85;
  }
  out.raft_groups.push_back({0, 1, {1, 2, 3}, {}});
  group_facts group;
  group.queue = "orders";
  group.group = "billing";
  group.partitions = 10;
  group.behind = 1;
  group.pending = 3;
  group.oldest = now - second;
  out.groups.push_back(group);
  return out;
}

void late(facts& input, uint64_t partitions, hold_reason reason, time_us age) {
  auto& group = input.groups[0];
  group.behind = group.late = partitions;
  group.held[reason] = partitions;
  group.oldest = now - age;
}

constexpr uint64_t mib = 1 << 20;

/// Queue `orders` with a limit of 10 MiB.
size_facts& stores(facts& input, uint64_t bytes) {
  auto& size = input.sizes.emplace_back();
  size.queue = "orders";
  size.options.max_stored_bytes = 10 * mib;
  size.stored_bytes = bytes;
  return size;
}

workflow_facts& invoice(facts& input) {
  return input.workflows.emplace_back(workflow_facts{"invoice"});
}

struct scenario {
  std::string rule;
  std::function<void(facts&)> cause;
};

const std::vector<scenario>& scenarios() {
  static const std::vector<scenario> items{
    {"no-leader", [](facts& input) { input.raft_groups[0].leader = 0; }},
    {"one-fault",
     [](facts& input) {
       input.raft_groups[0].unreachable = {3};
       input.nodes[2].responded = false;
     }},
    {"voters-differ",
     [](facts& input) {
       input.raft_groups.push_back({1, 2, {1, 2}, {}});
     }},
    {"link-down", [](facts& input) { input.nodes[2].unreachable = {2}; }},
    {"disk-stalled", [](facts& input) { input.nodes[1].disk_stalled = true; }},
    {"voter-lagging", [](facts& input) { input.nodes[1].lagging = true; }},
    {"earlier-cluster", [](facts& input) { input.nodes[0].claimants = {4}; }},
    {"disk-full", [](facts& input) { input.nodes[1].rejects_writes = true; }},
    {"disk-today", [](facts& input) { input.nodes[1].full_in_us = day / 2; }},
    {"disk-soon", [](facts& input) { input.nodes[1].full_in_us = 9 * day; }},
    {"stalled",
     [](facts& input) { late(input, 10, hold_reason::ready, 6 * minute); }},
    {"behind",
     [](facts& input) { late(input, 10, hold_reason::leased, 16 * minute); }},
    {"partitions",
     [](facts& input) {
       late(input, 2, hold_reason::retry_delay, 6 * minute);
       input.groups[0].behind = 5;
     }},
    {"dead-letters",
     [](facts& input) {
       input.dead_letters.push_back(
         {"orders", "billing", "no", 2, now - day, now});
     }},
    {"unread",
     [](facts& input) {
       input.unread.push_back({"logs", 7, now - day});
     }},
    {"unread-jobs",
     [](facts& input) {
       input.unread_jobs.push_back({"mail", 1, now - day});
     }},
    {"timers",
     [](facts& input) {
       input.timers.push_back({"orders", 1, 0, now - minute, ""});
     }},
    {"queue-full", [](facts& input) { stores(input, 10 * mib); }},
    {"queue-filling", [](facts& input) { stores(input, 10 * mib - 1); }},
    {"node-missing",
     [](facts& input) {
       input.nodes.emplace_back().id = 4; // a learner
     }},
    {"paused",
     [](facts& input) {
       late(input, 10, hold_reason::paused, 6 * minute);
       input.groups[0].paused = true;
     }},
    {"idle-group",
     [](facts& input) { late(input, 10, hold_reason::ready, 8 * day); }},
    {"backup",
     [](facts& input) {
       input.nodes[0].backup = backup_facts{0, now - day};
     }},
    {"archive",
     [](facts& input) { input.nodes[0].archive = archive_facts{2 * minute}; }},
    {"certificate-expiring",
     [](facts& input) { input.nodes[0].certificates["cert"] = now + day; }},
    {"certificate-soon",
     [](facts& input) { input.nodes[0].certificates["cert"] = now + 9 * day; }},
    {"workflow-blocked",
     [](facts& input) { invoice(input).blocked.groups[""].count = 1; }},
    {"workflow-stalled",
     [](facts& input) { invoice(input).stalled.count = 1; }},
    {"workflow-failed",
     [](facts& input) { invoice(input).failed.groups[""].count = 1; }},
    {"workflow-failed-old",
     [](facts& input) { invoice(input).failed_earlier.groups[""].count = 1; }},
    {"workflow-retrying",
     [](facts& input) { invoice(input).retrying.groups[""].count = 1; }},
    {"workflow-parked", [](facts& input) { invoice(input).parked.count = 1; }},
    {"workflow-schedule",
     [](facts& input) { invoice(input).lost_schedules = {"daily"}; }},
    {"workflow-schedule",
     [](facts& input) {
       invoice(input).skipped_schedules.push_back({"daily", "monday", 4});
     }},
    {"jobs-failing",
     [](facts& input) { input.groups[0].failing_us = 5 * minute; }},
    {"expiring", [](facts& input) { input.groups[0].max_age_us = 2 * second; }},
    {"expired",
     [](facts& input) {
       input.expiries.push_back({"orders", "billing", now});
     }},
    {"workflow-timer",
     [](facts& input) { invoice(input).lost_timer.count = 1; }},
    {"workflow-signal",
     [](facts& input) { invoice(input).unknown_signal.count = 1; }},
    {"dead-letters-old",
     [](facts& input) {
       input.old_dead_letters.push_back(
         {"a", "g", "", 1, now - 2 * day, now - 2 * day});
     }},
    {"workflow-overdue",
     [](facts& input) { invoice(input).overdue.count = 1; }},
    {"workflow-version",
     [](facts& input) { invoice(input).unsupported.count = 1; }},
    {"outbox-stopped",
     [](facts& input) {
       input.outboxes.push_back({"shop", minute, day});
     }},
    {"outbox-stopped",
     [](facts& input) {
       input.outboxes.push_back({"shop", 0, std::nullopt});
     }},
    {"outbox-behind",
     [](facts& input) {
       input.outboxes.push_back({"shop", 0, minute});
     }},
    {"outbox-rejected",
     [](facts& input) {
       input.outboxes.push_back({"shop", 0, 0, 1});
     }},
    {"queue-deleted",
     [](facts& input) {
       input.deletions.push_back({"orders", now - minute, {"nightly"}});
     }},
    {"restored", [](facts& input) { input.restored_at = now - minute; }},
    {"node-behind", [](facts& input) { input.nodes[2].behind = 1001; }},
    {"restarts", [](facts& input) { input.nodes[0].restarts = 1; }},
    {"format-level", [](facts& input) { input.level = serving_level; }},
    {"upgrade-sdk",
     [](facts& input) {
       input.refused_workers.push_back({"orders", "billing", 2, "host-1"});
     }},
    {"retention-off",
     [](facts& input) { input.retention_off.emplace_back().name = "orders"; }},
    {"no-tokens", [](facts& input) { input.unauthenticated = true; }},
    {"manual-clock", [](facts& input) { input.clock_is_manual = true; }},
  };
  return items;
}

std::string rules_of(const std::vector<finding>& items) {
  std::string out;
  for (auto& alert : items)
    out += std::string{out.empty() ? "" : " "} + std::string{alert.rule};
  return out;
}

} // namespace

TEST_CASE("a healthy cluster has no findings") {
  CHECK(rules_of(evaluate(healthy())) == "");
}

TEST_CASE("each cause yields exactly one finding with an explanation") {
  auto example = GENERATE(from_range(scenarios()));
  auto input = healthy();
  example.cause(input);
  auto found = evaluate(input);
  CHECK(rules_of(found) == example.rule);
  for (auto& alert : found) {
    CHECK(!alert.title.empty());
    CHECK(!alert.explanation.empty());
    CHECK(alert.id.rfind(example.rule, 0) == 0);
  }
}

TEST_CASE("a relay or worker that cannot write is not reported as stopped") {
  auto input = healthy();
  input.outboxes.push_back({"shop", minute, 0});
  invoice(input).overdue.count = 1;
  auto leaderless = input;
  leaderless.raft_groups[0].leader = 0;
  CHECK(rules_of(evaluate(leaderless)) == "no-leader");

  input.nodes[0].rejects_writes = true;
  const auto found = evaluate(input);
  REQUIRE(rules_of(found) == "disk-full outbox-stopped workflow-overdue");
  CHECK(found[1].explanation.ends_with("Free space first."));
}

TEST_CASE("every rule has a test scenario, a threshold and a reason") {
  std::set<std::string_view> known;
  for (auto& example : scenarios())
    known.insert(example.rule);
  for (auto& rule : rules()) {
    INFO(rule.name);
    CHECK(known.contains(rule.name));
    CHECK(!rule.threshold.empty());
    CHECK(!rule.reason.empty());
  }
}

TEST_CASE("overdue runs are reported once, and never as a group to delete") {
  auto input = healthy();
  input.groups[0].queue = "wf.invoice";
  input.groups[0].group = "workflow";
  invoice(input).overdue.count = 10;
  late(input, 10, hold_reason::ready, 6 * minute);
  CHECK(rules_of(evaluate(input)) == "stalled");
  late(input, 10, hold_reason::ready, 8 * day);
  const auto found = evaluate(input);
  REQUIRE(rules_of(found) == "workflow-overdue idle-group");
  CHECK(found[1].actions.back().method == "GET");
}

TEST_CASE("many errors hide neither the newest nor the most frequent one") {
  auto input = healthy();
  auto& groups = invoice(input).failed.groups;
  for (time_us i = 1; i <= 30; ++i)
    groups[std::to_string(i)] = {i == 30 ? 1u : i == 7 ? 50u : 2u, i};
  std::set<std::string> ids;
  uint64_t runs = 0;
  for (const auto& alert : evaluate(input)) {
    ids.insert(alert.id);
    runs += alert.count;
  }
  CHECK(ids.size() == 10);
  CHECK(runs == 107);
  for (const std::string suffix : {"", "/7", "/30"})
    CHECK(ids.contains("workflow-failed/invoice" + suffix));
}

TEST_CASE("a worker whose handlers hang is not reported as missing") {
  auto input = healthy();
  late(input, 10, hold_reason::leased, 6 * minute);
  input.groups[0].recent = activity{};
  input.groups[0].oldest_holder = "ledger-1";
  const auto text = evaluate(input).at(0).explanation;
  CHECK(text.find("No consumer") == text.npos);
  CHECK(text.find("\"ledger-1\" holds the oldest message") != text.npos);
}

TEST_CASE("findings are ordered by severity, then by message count") {
  auto input = healthy();
  late(input, 10, hold_reason::ready, 6 * minute);
  input.unauthenticated = true;
  input.dead_letters.push_back({"a", "g", "few", 2, now - day, now});
  input.dead_letters.push_back({"b", "g", "many", 20, now - day, now});
  auto found = evaluate(input);
  CHECK(rules_of(found) == "stalled dead-letters dead-letters no-tokens");
  CHECK(found[1].queue == "b");
}

TEST_CASE("consequences of a lost leader are not reported separately") {
  auto input = healthy();
  late(input, 10, hold_reason::ready, 6 * minute);
  input.raft_groups[0].leader = 0;
  CHECK(rules_of(evaluate(input)) == "no-leader");
}

TEST_CASE("messages delayed by a queue option are not a finding") {
  auto input = healthy();
  late(input, 10, hold_reason::delayed, 30 * minute);
  CHECK(rules_of(evaluate(input)) == "");
}

TEST_CASE("a queue that is read by offset is not reported as unread") {
  auto input = healthy();
  input.unread.push_back({"logs", 7, now - day, true});
  CHECK(rules_of(evaluate(input)) == "");
}

TEST_CASE("explanations of lag have a fixed precedence") {
  group_facts group;
  group.queue = "orders";
  group.group = "billing";
  group.behind = group.late = 10;
  group.held = {{hold_reason::ready, 10}};
  CHECK(explain_lag(group) == "No consumer is popping messages.");

  group.redelivered = 10;
  group.errors = {{"card declined", 8}, {"timeout", 2}};
  CHECK(explain_lag(group) ==
        "Consumers are failing messages: \"card declined\".");

  group.errors.clear();
  CHECK(explain_lag(group).ends_with("are down, or crash on them."));
  group.held = {{hold_reason::leased, 10}};
  group.held_until = day;
  CHECK(explain_lag(group) ==
        "Consumers pop messages but do not ack them; the last "
        "lease expires at 1970-01-02 00:00:00 UTC.");

  group.redelivered = 0;
  CHECK(explain_lag(group) ==
        "Consumers are too slow. Up to 10 can work in parallel.");

  group.recent = activity{};
  group.recent->last_pop = day;
  CHECK(explain_lag(group) ==
        "No consumer has popped since 1970-01-02 00:00:00 UTC.");
  group.recent->pops = 5;
  group.recent->acked = 100;
  group.recent->pushed_per_s = 70;
  group.recent->acked_per_s = 2;
  CHECK(explain_lag(group) ==
        "Consumers are too slow by 68.0/s. Up to 10 can work in parallel.");
}

TEST_CASE("a group at a flow limit is stalled only if its handlers hang") {
  auto input = healthy();
  auto& group = input.groups[0];
  group.limit = limit_facts{hold_reason::rate_limit};
  late(input, GENERATE(2U, 10U), hold_reason::ready, 6 * minute);
  CHECK(rules_of(evaluate(input)) == "");
  group.oldest = now - 8 * day;
  auto found = evaluate(input);
  REQUIRE(rules_of(found) == "behind");
  CHECK(found[0].explanation ==
        "The rate limit of the group's flow policy holds messages back.");
  CHECK(found[0].actions.back().path ==
        "/api/v1/consumer-groups/billing/queues/orders/flow");

  group.limit = limit_facts{hold_reason::concurrency_limit, "acme"};
  group.recent = activity{};
  CHECK(explain_lag(group) ==
        "The concurrency limit of key \"acme\" holds messages back. No message "
        "was acked in the last 5 minutes.");
  CHECK(rules_of(evaluate(input)) == "stalled");
  group.recent->acked = 1;
  CHECK(rules_of(evaluate(input)) == "behind");
}

TEST_CASE("a group between an ack and a pop is neither stalled nor unused") {
  auto input = healthy();
  auto& group = input.groups[0];
  group.unordered = GENERATE(false, true);
  group.last_seen = now - 2 * second;
  late(input, 10, hold_reason::ready, 6 * minute);
  CHECK(rules_of(evaluate(input)) == "");
  group.oldest = now - 8 * day;
  const auto found = evaluate(input);
  REQUIRE(rules_of(found) == "behind");
  CHECK(found[0].explanation.starts_with("Consumers are active"));
  group.last_seen = now - day;
  CHECK(rules_of(evaluate(input)) == "stalled");
}

TEST_CASE("a key's concurrency limit counts only if partitions wait for it") {
  flow_reply view{true, flow_policy{}};
  view.keys = {{"acme", {2, hold_reason::concurrency_limit}, 0}};
  CHECK(!limit_reached(view));
  view.keys[0].waiting = 1;
  CHECK(limit_reached(view).value().key == "acme");
  view.usage.held_by = hold_reason::rate_limit;
  CHECK(limit_reached(view).value().reason == hold_reason::rate_limit);
  CHECK(!limit_reached(view).value().key);
}

TEST_CASE("a key's limit does not excuse the late partitions of other keys") {
  auto input = healthy();
  auto& group = input.groups[0];
  late(input, 2, hold_reason::ready, 6 * minute);
  group.recent = activity{.pops = 1, .last_pop = now};
  flow_reply view{true, flow_policy{}};
  view.keys = {{"free", {0, hold_reason::rate_limit}, 1}};
  group.late_partitions = {"free"};
  group.limit = limit_reached(view, group, now);
  CHECK(rules_of(evaluate(input)) == "");
  group.late_partitions.push_back("acme");
  group.limit = limit_reached(view, group, now);
  CHECK(rules_of(evaluate(input)) == "stalled");
  group.recent->acked = 1;
  CHECK(rules_of(evaluate(input)) == "");
}

TEST_CASE("a full list of throttled keys does not hide missing workers") {
  auto input = healthy();
  auto& group = input.groups[0];
  late(input, 20'000, hold_reason::ready, 6 * minute);
  group.recent = activity{};
  group.late_partitions = {"acme"};
  flow_reply view{true, flow_policy{}};
  const uint64_t waiting = GENERATE(0U, 1U);
  view.keys.assign(10'000, {"free", {0, hold_reason::rate_limit}, waiting});
  group.limit = limit_reached(view, group, now);
  CHECK(group.limit.has_value() == (waiting > 0));
  CHECK(rules_of(evaluate(input)) == "stalled");
}

TEST_CASE("partial statistics neither hide a stall nor give its cause") {
  auto input = healthy();
  late(input, 10, hold_reason::leased, 6 * minute);
  input.groups[0].recent = activity{.is_partial = true};
  const auto found = evaluate(input);
  REQUIRE(rules_of(found) == "stalled");
  CHECK(found[0].explanation.ends_with("the statistics are incomplete."));
}

TEST_CASE("a group is unused only if the history rules out a pop") {
  auto input = healthy();
  late(input, 10, hold_reason::ready, 8 * day);
  input.groups[0].may_have_popped_this_week = true;
  CHECK(rules_of(evaluate(input)) == "stalled");
}

TEST_CASE("a group is stalled if its messages expire before they are late") {
  auto input = healthy();
  auto& group = input.groups[0];
  group.max_age_us = 2 * second;
  group.recent = activity{};
  CHECK(rules_of(evaluate(input)) == "expiring");
  group.expired_at = now - minute;
  CHECK(rules_of(evaluate(input)) == "stalled expiring");
}

TEST_CASE(
  "a group that acks nothing is stalled although new partitions appear") {
  auto input = healthy();
  late(input, 2, hold_reason::leased, 6 * minute);
  input.groups[0].behind = 5;
  input.groups[0].recent = activity{};
  CHECK(rules_of(evaluate(input)) == "stalled");
  input.groups[0].recent->acked = 1;
  CHECK(rules_of(evaluate(input)) == "partitions");
}

TEST_CASE("a group on an unordered queue is stalled only if it acks nothing") {
  auto input = healthy();
  late(input, 2, hold_reason::ready, 6 * minute);
  auto& group = input.groups[0];
  group.unordered = true;
  group.behind = 5; // three messages are new
  group.recent = activity{};
  CHECK(rules_of(evaluate(input)) == "stalled");
  group.recent->acked = 1;
  CHECK(rules_of(evaluate(input)) == "");
  group.oldest = now - 16 * minute;
  CHECK(rules_of(evaluate(input)) == "behind");
}

TEST_CASE("a finding about a queue's size says what fills the queue") {
  auto input = healthy();
  auto& size = stores(input, 9 * mib);
  auto explanation = [&] { return evaluate(input).at(0).explanation; };
  const std::string usage = "It stores 9.0 MiB of 10.0 MiB. ";
  CHECK(evaluate(input).at(0).title ==
        "orders: the queue is at 90% of its size limit");

  size.unread_bytes = 1;
  CHECK(explanation() ==
        usage + "Unread messages fill it, and it has no consumer group. It has "
                "no retention, so consuming them will not make room.");
  size.consumed_bytes = 2;
  CHECK(explanation() ==
        usage + "It has no retention, so consumed messages are never removed. "
                "Set completedRetentionSeconds.");

  size.options.retention_enabled = true;
  size.options.completed_retention_seconds = 60;
  CHECK(explanation() ==
        usage + "Consumed messages fill it until retention removes them. "
                "Shorten the retention or raise the limit.");
  size.expired_bytes = 3;
  CHECK(explanation() ==
        usage + "Removed messages fill it until they leave the dedup window of "
                "60 minutes. Shorten dedupWindowSeconds (15 minutes always "
                "apply) or raise the limit.");
  size.unread_bytes = 4;
  size.slowest_group = "billing";
  CHECK(explanation() ==
        usage + "Unread messages fill it; billing is furthest behind.");
}

TEST_CASE("timers that wait for a full queue are part of its finding") {
  auto input = healthy();
  auto& size = stores(input, 10 * mib);
  input.timers.push_back({"orders", 0, 2, now + second, "full"});
  auto found = evaluate(input);
  REQUIRE(rules_of(found) == "queue-full");
  CHECK(
    found[0].explanation.ends_with("2 timers will fire once there is room."));
  size.stored_bytes = 9 * mib;
  CHECK(rules_of(evaluate(input)) == "timers queue-filling");
}

// -- facts from rows ----------------------------------------------------------

namespace {

/// Queue `orders` has three partitions with one message each. Group g has
/// consumed the first and failed the second. Queue `logs` has no consumer
/// group.
struct shop : test::committed {
  shop() {
    for (uint8_t id = 1; id <= 2; ++id) {
      queue_record queue;
      queue.id = id;
      queue.tenant = default_tenant();
      queue.name = id == 1 ? "orders" : "logs";
      apply({put_queue{queue}}, now);
    }
    for (uint8_t p = 1; p <= 3; ++p)
      push(1, p, now);
    for (uint8_t p = 1; p <= 2; ++p) {
      cursor_record cursor;
      cursor.cursor = p == 1 ? 1 : 0;
      cursor.seen_below = 1;
      cursor.redeliveries = p == 1 ? 0 : 1;
      cursor.last_error = p == 1 ? "" : "no card 17";
      apply({put_cursor{1, p, "g", cursor, {}}}, now);
    }
  }
  void push(queue_id queue, partition_id partition, time_us time) {
    stored_message message;
    message.message_id = uuid_of(++last);
    message.payload = slice::own("1");
    apply({ensure_partition{queue, partition, std::to_string(partition)},
           append{queue, partition, {message}}},
          time);
  }
  /// Queue `jobs`, in which group g has consumed the first `consumed` messages.
  void add_jobs(const queue_options& options, uint8_t count, uint8_t consumed) {
    queue_record queue;
    queue.id = jobs;
    queue.tenant = default_tenant();
    queue.name = "jobs";
    queue.options = options;
    apply({put_queue{queue}}, now);
    cursor_record cursor;
    cursor.cursor = cursor.seen_below = 1;
    for (uint8_t i = 0; i < count; ++i) {
      push(jobs, first_job + i, now);
      if (i < consumed)
        apply({put_cursor{jobs, first_job + i, "g", cursor, {}}}, now);
    }
  }
  facts read(time_us time, const row_limits& limits = {}) {
    facts out;
    out.now = time;
    read_facts(store(), default_tenant(), limits, out);
    return out;
  }
  static constexpr queue_id jobs = 3;
  static constexpr partition_id first_job = 10;
  uint8_t last = 0;
};

} // namespace

TEST_CASE("facts include a group's lag and its redelivery errors") {
  shop state;
  auto input = state.read(now + 6 * minute);
  REQUIRE(input.groups.size() == 1);
  auto& group = input.groups[0];
  CHECK(group.partitions == 3); // including the one it has never read
  CHECK(group.behind == 2);
  CHECK(group.late == 2);
  CHECK(group.pending == 2);
  CHECK(group.oldest == now);
  CHECK(group.oldest_partition == "2");
  CHECK(group.redelivered == 1);
  CHECK(group.held.at(hold_reason::ready) == 2);
  CHECK(group.errors.at("no card <n>") == 1);
  CHECK(input.complete);
  CHECK(state.read(now + 4 * minute).groups[0].late == 0);
}

TEST_CASE("a partition is late only after the delay of its queue") {
  shop state;
  queue_record queue;
  queue.id = 1;
  queue.tenant = default_tenant();
  queue.name = "orders";
  queue.options.delayed_processing = 1800;
  state.apply({put_queue{queue}}, now);
  CHECK(rules_of(evaluate(state.read(now + 31 * minute))) == "");
  CHECK(rules_of(evaluate(state.read(now + 36 * minute))) == "stalled");
}

TEST_CASE("a queue without consumers is reported only while it grows") {
  shop state;
  state.push(2, 9, now);
  auto hour = 60 * minute;
  CHECK(state.read(now + 2 * hour).unread.empty());
  state.push(2, 9, now + 2 * hour);
  auto input = state.read(now + 2 * hour);
  REQUIRE(input.unread.size() == 1);
  CHECK(input.unread[0].queue == "logs");
  CHECK(input.unread[0].messages == 2);
}

TEST_CASE("dead letters of the last day are counted by error signature") {
  shop state;
  uint8_t id = 50;
  for (auto error : {"no card 17", "no card 18", "timeout"})
    state.apply({file_dead_letter{uuid_of(++id), 1, 1, "g", 0, 3, error}}, now);
  auto input = state.read(now + minute);
  REQUIRE(input.dead_letters.size() == 2);
  CHECK(input.dead_letters[0].error == "no card <n>");
  CHECK(input.dead_letters[0].count == 2);
  CHECK(state.read(now + 2 * day).dead_letters.empty());
  CHECK(state.read(now + 2 * day).old_dead_letters.size() == 2);
}

TEST_CASE("overdue timers are counted") {
  shop state;
  timer_record timer;
  timer.queue = "orders";
  timer.timer_key = "late";
  timer.deliver_at = now;
  timer.payload = slice::own("1");
  state.apply({put_timer{default_tenant(), timer}}, now);
  CHECK(state.read(now + second).timers.empty());
  auto input = state.read(now + 2 * minute);
  REQUIRE(input.timers.size() == 1);
  CHECK(input.timers[0].overdue == 1);
  CHECK(input.timers[0].due == now);
}

TEST_CASE("facts are marked incomplete when the partition limit is reached") {
  shop state;
  row_limits few;
  few.partitions_per_group = 1;
  auto input = state.read(now + 6 * minute, few);
  CHECK(!input.complete);
}

TEST_CASE("facts say whether a group has a flow policy") {
  shop state;
  CHECK(!state.read(now).groups.at(0).has_flow_policy);
  state.apply({put_flow{1, "g", flow_policy{}}}, now);
  CHECK(state.read(now).groups.at(0).has_flow_policy);
}

TEST_CASE("a queue's size is examined from 80% of its limit") {
  shop state;
  queue_options options;
  constexpr uint64_t message_bytes = 1 + 36; // payload and generated id
  options.max_stored_bytes = 10 * message_bytes;
  state.add_jobs(options, 7, 5);
  CHECK(state.read(now).sizes.empty());

  state.push(shop::jobs, 99, now);
  state.apply({trim_partition{shop::jobs, shop::first_job, 1, 0, 1, now}}, now);
  auto input = state.read(now);
  REQUIRE(input.sizes.size() == 1);
  auto& size = input.sizes[0];
  CHECK(size.stored_bytes == 8 * message_bytes);
  CHECK(size.expired_bytes == message_bytes);
  CHECK(size.consumed_bytes == 4 * message_bytes);
  CHECK(size.unread_bytes == 3 * message_bytes);
  CHECK(size.slowest_group == "g");
  CHECK(!size.is_full());
}

TEST_CASE("completed jobs do not hide the backlog of an unordered queue") {
  shop state;
  queue_options options;
  options.unordered = true;
  state.add_jobs(options, 200, 199);
  row_limits few;
  few.partitions_per_group = 32;
  auto input = state.read(now + 6 * minute, few);
  auto& group = input.groups.at(0);
  CHECK(group.queue == "jobs");
  CHECK(group.partitions == 32);
  CHECK(group.late == 1);
  CHECK(!input.complete);
}

TEST_CASE("jobs in backoff are reported unless another job has completed") {
  shop state;
  queue_options options;
  options.unordered = true;
  state.add_jobs(options, 2, 2);
  cursor_record retrying, completed;
  retrying.seen_below = completed.seen_below = completed.cursor = 1;
  retrying.held_until = now + day;
  completed.end = job_end{job_status::completed, now + 10 * minute, 1, 0, ""};
  state.apply({put_cursor{shop::jobs, shop::first_job, "g", retrying, {}},
               put_cursor{shop::jobs, shop::first_job + 1, "g", completed, {}}},
              now + 10 * minute);
  CHECK(state.read(now + 11 * minute).groups.at(0).failing_us == minute);
  CHECK(state.read(now + 30 * minute).groups.at(0).failing_us == 20 * minute);
}

TEST_CASE("a sample has disjoint ranges and stays within its limit") {
  shop state;
  state.add_jobs({}, 40, 0);
  state.push(shop::jobs, 1'000'000, now);
  CHECK(sample_partitions(state.store(), shop::jobs, 41).size() == 1);
  partition_id unvisited = shop::first_job;
  size_t partitions = 0;
  for (auto range : sample_partitions(state.store(), shop::jobs, 40)) {
    CHECK(range.first >= unvisited);
    unvisited = range.first + range.limit;
    partitions += range.limit;
  }
  CHECK(partitions == 32);
}

} // namespace rules_test
