// Counting traffic, and the graph, bottleneck and workers derived from them.

#include "net/metrics/topology.hpp"

#include "net/metrics/commit_latency.hpp"
#include "net/metrics/traffic_counter.hpp"

#include <catch2/catch.hpp>

namespace topology_test {

using namespace queen;
using namespace queen::net;

namespace {

const domain::uuid tenant = domain::default_tenant();
const stage_id billing{"orders", "billing"};
const edge_id to_invoices{billing, "invoices", false};

domain::uuid lease_of(uint8_t number) {
  domain::uuid out;
  out.bytes[15] = number;
  return out;
}

/// Acks two messages of `orders` and pushes one to each of `outputs`.
struct step {
  explicit step(const std::vector<std::string>& outputs, uint8_t lease = 1) {
    command.tenant = tenant;
    command.request_id = lease_of(200);
    for (int i = 0; i < 2; ++i) {
      auto& ack = command.acks.emplace_back();
      ack.partition = 1;
      ack.group = billing.group;
      ack.lease_id = to_string(lease_of(lease));
      reply.acks.emplace_back().success = true;
    }
    for (auto& queue : outputs) {
      command.pushes.emplace_back().queue = queue;
      reply.pushes.emplace_back();
    }
  }
  void count(traffic_counter& counter, int64_t second = 100) const {
    auto facts = facts_of(command, reply);
    if (!facts)
      return;
    for (auto& run : facts->acks)
      run.queue = billing.queue;
    counter.count(*facts, {second, second});
  }

  domain::transaction command;
  domain::transaction_reply reply;
};

void count_pop(traffic_counter& counter, const std::string& name,
               std::string_view address, uint8_t lease) {
  domain::pop command;
  command.tenant = tenant;
  command.queue = billing.queue;
  command.group = billing.group;
  command.worker = name;
  domain::pop_reply reply;
  reply.lease_id = lease_of(lease);
  auto& batch = reply.partitions.emplace_back();
  batch.queue = billing.queue;
  batch.messages.resize(2);
  counter.count(command, reply, address, {100, 100});
}

/// Adds a queue with the group `g`; rates are per ten seconds.
topology_stage& add_stage(topology& graph, const std::string& queue,
                          uint64_t pushed, uint64_t acked, int64_t overdue_s) {
  graph.queues[queue].traffic.pushed.recent = pushed;
  auto& stage = graph.stages[{queue, "g"}];
  stage.traffic.acked.recent = acked;
  stage.backlog.lag = 10;
  stage.backlog.overdue_us = overdue_s * 1'000'000;
  return stage;
}

} // namespace

TEST_CASE("a rolling count covers the last ten complete seconds") {
  rolling_count count;
  for (int64_t second = 0; second < 30; ++second)
    count.add(3, second);
  CHECK(count.recent(29) == 30);
  CHECK(count.recent(30) == 30);
  CHECK(count.recent(35) == 15);
  CHECK(count.recent(40) == 0);
  count.add(1, 500);
  CHECK(count.recent(500) == 0);
  CHECK(count.recent(501) == 1);
  CHECK(count.total() == 91);
}

TEST_CASE("a transaction links its acks to its pushes and timers") {
  traffic_counter counter;
  step committed{{"invoices", "invoices", "invoices", "mail"}};
  committed.reply.pushes[1].duplicate = true;
  committed.reply.acks[0].also_completed = 5;
  committed.command.timers.resize(2);
  committed.command.timers[0].queue = "reminders";
  committed.command.timers[1].queue = "cancelled";
  committed.command.timers[1].kind = domain::timer_op_kind::cancel;
  committed.count(counter);
  auto report = counter.report(tenant, 101);
  CHECK(report.edges.size() == 3);
  CHECK(report.edges.at(to_invoices).messages == traffic_count{2, 2});
  CHECK(report.edges.at({billing, "reminders", true}).messages.total == 1);
  CHECK(report.stages.at(billing).counts.acked.total == 7);
  CHECK(report.queues.at("invoices") == queue_traffic{{2, 2}, {}});
  CHECK(counter.report(lease_of(9), 101) == traffic_report{});
}

TEST_CASE("a short reply counts like a full one") {
  traffic_counter full, abridged;
  step committed{{"invoices"}};
  committed.reply.acks[1].also_completed = 3;
  committed.count(full);
  committed.reply = {};
  committed.reply.counts = domain::transaction_counts{2, 0, 3, 1, 0};
  committed.count(abridged);
  CHECK(abridged.report(tenant, 101) == full.report(tenant, 101));
}

TEST_CASE("aborted, explained and resent transactions are not counted") {
  traffic_counter counter;
  step uncounted{{"invoices"}};
  SECTION("aborted") {
    uncounted.reply.reason = domain::abort_reason::rejected_ack;
  }
  SECTION("explained") {
    uncounted.command.explain = true;
  }
  SECTION("resent") {
    uncounted.reply.first_request_id = lease_of(201);
  }
  uncounted.count(counter);
  CHECK(counter.report(tenant, 101) == traffic_report{});
}

TEST_CASE("traffic counts are bounded, and expiry frees the space") {
  traffic_counter counter{{.streams = 4, .edges = 2, .workers = 1}};
  step{{"a", "b", "c", "d", "e"}}.count(counter);
  count_pop(counter, "first", "", 1);
  count_pop(counter, "second", "", 2);
  auto report = counter.report(tenant, 101);
  CHECK(report.truncated);
  CHECK(report.queues.size() + report.stages.size() == 4);
  CHECK(report.edges.size() == 2);
  CHECK(report.stages.at(billing).workers.size() == 1);
  CHECK(report.stages.at(billing).counts.popped.total == 4);

  const int64_t later = 100 + traffic_counter::idle_s;
  counter.expire(later - 60); // it runs at most once a minute
  report = counter.report(tenant, later - 60);
  CHECK(report.edges.size() == 2);
  CHECK(report.stages.at(billing).workers.empty());
  counter.expire(later);
  CHECK(counter.report(tenant, later) == traffic_report{});
  step{{"d", "e"}}.count(counter, later);
  CHECK(counter.report(tenant, later).edges.size() == 2);
}

TEST_CASE("acks count for the worker that holds the lease") {
  traffic_counter counter;
  count_pop(counter, "named", "10.0.0.1", 1);
  count_pop(counter, "", "10.0.0.2", 2);
  count_pop(counter, "", "10.0.0.3", 3);
  step failing{{}, 2};
  failing.command.acks[1].status = domain::ack_status::failed;
  failing.command.acks[1].error = "card declined";
  failing.count(counter);
  step{{}, 99}.count(counter); // popped from another node

  auto workers =
    join_workers(counter.report(tenant, 101),
                 {{lease_of(1), "orders", "billing", "named", 2, 70},
                  {lease_of(1), "orders", "billing", "named", 1, 50},
                  {lease_of(3), "orders", "billing", "", 2, 60},
                  {lease_of(4), "orders", "billing", "", 2, 60}});
  REQUIRE(workers.size() == 4);
  auto& named = workers.at({billing, {"named"}});
  CHECK(named.traffic.address == "10.0.0.1");
  CHECK(named.leases == 2);
  CHECK(named.leased_messages == 3);
  CHECK(named.lease_expires_at == 50);
  CHECK(named.traffic.counts.acked.total == 0);
  auto& failed = workers.at({billing, {"", "10.0.0.2"}}).traffic;
  CHECK(failed.counts == consumption{{2, 2}, {1, 1}, {1, 1}});
  CHECK(failed.last_error == "card declined");
  CHECK(workers.at({billing, {"", "10.0.0.3"}}).leases == 1);
  CHECK(workers.at({billing, worker_id{}}).leases == 1);
}

TEST_CASE("released leases do not displace the holders of open ones") {
  traffic_limits limits;
  limits.leases = 4;
  traffic_counter counter{limits};
  count_pop(counter, "slow", "", 1);
  for (uint8_t lease = 2; lease < 50; ++lease) {
    count_pop(counter, "fast", "", lease);
    step done{{}, lease};
    done.reply.acks.back().lease_released = true;
    done.count(counter);
  }
  step{{}, 1}.count(counter);
  const auto workers = join_workers(counter.report(tenant, 101), {});
  CHECK(workers.at({billing, {"fast"}}).traffic.counts.acked.total == 96);
  CHECK(workers.at({billing, {"slow"}}).traffic.counts.acked.total == 2);
}

TEST_CASE("traffic reports survive encoding and add up") {
  traffic_counter counter;
  count_pop(counter, "", "10.0.0.2", 1);
  step{{"invoices"}}.count(counter);
  auto report = counter.report(tenant, 101);
  auto bytes = encode(report);
  auto decoded = decode_traffic_report(bytes);
  REQUIRE(decoded);
  CHECK(*decoded == report);
  for (size_t size = 0; size < bytes.size(); ++size)
    CHECK_FALSE(decode_traffic_report(std::string_view{bytes}.substr(0, size)));
  auto marked = report;
  marked.stages.at(billing).workers.begin()->second.older_sdk = true;
  CHECK(*decode_traffic_report(encode(marked)) == marked);
  CHECK(*decode_traffic_report(encode(marked, serving_level)) == report);
  report.merge(*decoded);
  CHECK(report.edges.at(to_invoices).messages == traffic_count{2, 2});
  CHECK(report.stages.at(billing).workers.begin()->second.counts.acked.total ==
        4);
}

TEST_CASE("an older SDK's pop by labels is listed, even without messages") {
  traffic_counter counter;
  domain::pop command;
  command.name_space = "shop";
  command.group = "billing";
  command.worker = "old";
  command.older_sdk = true;
  counter.count(command, {}, "127.0.0.1", {});
  const auto report = counter.report(command.tenant, 0);
  CHECK(report.stages.at({"shop.*", "billing"}).workers.at({"old"}).older_sdk);
}

TEST_CASE("a current SDK at the same address hides an older one only later") {
  traffic_counter counter;
  domain::pop command;
  command.queue = "orders";
  command.group = "billing";
  const auto is_marked_after = [&](bool older_sdk, int64_t second) {
    command.older_sdk = older_sdk;
    counter.count(command, {}, "127.0.0.1", {second});
    const auto report = counter.report(command.tenant, second);
    return report.stages.at(billing).workers.begin()->second.older_sdk;
  };
  CHECK(is_marked_after(true, 0));
  CHECK(is_marked_after(false, older_sdk_mark_s - 1));
  CHECK_FALSE(is_marked_after(false, older_sdk_mark_s));
}

TEST_CASE("the graph has only edges whose ends exist") {
  actors::queries::pipeline_backlog backlog;
  backlog.queues["orders"] = {"shop"};
  backlog.queues["orders"].groups["billing"];
  backlog.queues["invoices"] = {"finance"};
  backlog.queues["logs"] = {"ops"};
  traffic_report observed;
  observed.edges[to_invoices];
  observed.edges[{billing, "deleted", false}];
  observed.edges[{billing, "not-yet", true}];
  observed.edges[{{"orders", "deleted"}, "invoices", false}];
  auto graph = build_topology(backlog, observed, 0);
  CHECK(graph.edges.size() == 2);
  CHECK(graph.queues.contains("not-yet"));

  auto finance = within_namespace(graph, "finance");
  CHECK(finance.edges.size() == 1);
  CHECK(finance.stages.contains(billing));
  CHECK(finance.queues.size() == 2);
  CHECK(within_namespace(graph, "ops").stages.empty());
}

TEST_CASE("a pipeline without overdue messages has no bottleneck") {
  topology graph;
  add_stage(graph, "burst", 900, 100, 4);
  add_stage(graph, "long-job", 0, 0, 0);
  CHECK_FALSE(find_bottleneck(graph));
}

TEST_CASE("the bottleneck is the backlog that grows fastest") {
  topology graph;
  add_stage(graph, "abandoned", 0, 0, 86'400).backlog.lag = 1'000'000;
  add_stage(graph, "slow", 500, 400, 60);
  add_stage(graph, "stopped", 300, 0, 6);
  CHECK(find_bottleneck(graph).value().stage.queue == "stopped");
}

TEST_CASE("the bottleneck has a reason") {
  topology graph;
  auto& stage = add_stage(graph, "q", 100, 0, 5);
  auto reason = [&] { return find_bottleneck(graph).value().reason; };
  CHECK(reason() == bottleneck_reason::stalled);
  stage.traffic.acked.recent = 50;
  CHECK(reason() == bottleneck_reason::slow);
  stage.traffic.acked.recent = 150;
  CHECK(reason() == bottleneck_reason::draining);
  stage.traffic.failed.recent = 151;
  CHECK(reason() == bottleneck_reason::failing);
  stage.backlog.paused = true;
  CHECK(reason() == bottleneck_reason::paused);
}

TEST_CASE("a rate limit is not blamed on missing consumers") {
  topology graph;
  add_stage(graph, "q", 100, 0, 5);
  auto found = find_bottleneck(graph).value();
  attribute_to_limit(found, queen::domain::hold_reason::rate_limit, "acme");
  CHECK(found.reason == bottleneck_reason::slow);
  CHECK(found.message == "The rate limit of key \"acme\" holds messages back.");
}

TEST_CASE("commit latencies add up across rows") {
  usage fast, slow;
  for (int i = 0; i < 980; ++i)
    add_commit(fast, 1500);
  for (int i = 0; i < 20; ++i)
    add_commit(slow, 40'000);
  fast.set_sampled({});
  fast.add(slow);
  const auto latency = commit_latency_of(fast);
  CHECK(latency.commits == 1000);
  CHECK(latency.mean_us == 2270);
  CHECK(latency.max_us == 40'000);
  CHECK(latency.p50_us == Approx(1500).epsilon(0.1));
  CHECK(latency.p99_us == Approx(40'000).epsilon(0.1));
  CHECK(commit_latency_of({}).commits == 0);
}

} // namespace topology_test
