// Interleavings that random seeds rarely produce, forced by holding one actor
// back while the others run. The seed chooses everything else.

#include "actors/domain/operations.hpp"
#include "actors/tenant_group/reply_hooks.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/network.hpp"
#include "tests/sim/world.hpp"

#include <catch2/catch.hpp>

namespace races_test {

using namespace queen;
using namespace queen::sim;

namespace {

// A request takes less than `moment_us`; an actor is held back for `held_us`.
constexpr int64_t moment_us = second / 50, held_us = second / 2;

/// A cluster without faults. A test that creates one runs once per seed.
class race {
public:
  explicit race(uint32_t nodes = 1) : cluster(options_of(nodes)) {
    cluster.insist(push("other"));
  }
  ~race() {
    CHECK(cluster.complaints_so_far() == complaints{});
    cluster.end_clients();
  }

  machine& node() { return cluster.at_node(1); }
  void pass(int64_t us) { cluster.run_until(cluster.now_us() + us); }

  struct pending_request {
    std::shared_ptr<const domain::command> command;
    uint64_t request;
  };
  /// Starts a request and ignores its reply.
  pending_request send(const domain::command& command) {
    pending_request out{std::make_shared<const domain::command>(command),
                        --request_};
    node().clients()->submit(0, out.command, out.request);
    pass(moment_us);
    return out;
  }
  void hang_up(const pending_request& pending) {
    node().clients()->disconnect(0, pending.command, pending.request);
  }

  domain::transaction push(std::string queue, std::string partition = "p") {
    domain::transaction out;
    out.request_id = cluster.fresh_uuid();
    out.kind = domain::request_kind::transaction;
    auto& item = out.pushes.emplace_back();
    item.queue = std::move(queue);
    item.partition = std::move(partition);
    item.message_id = cluster.fresh_uuid();
    item.transaction_id = to_string(item.message_id);
    item.payload = domain::slice::own("0");
    return out;
  }
  domain::transaction push_ids(std::initializer_list<const char*> ids) {
    auto out = push("q");
    out.kind = domain::request_kind::push;
    out.pushes.clear();
    for (const auto* id : ids)
      out.pushes.emplace_back(push("q").pushes.front()).transaction_id = id;
    return out;
  }
  /// Pushes the id "original", and returns when its dedup window ends.
  /// Retention erases no message of the last 15 minutes.
  int64_t open_window(bool erases) {
    constexpr int64_t window_seconds = 900;
    domain::configure_queue options;
    options.queue = "q";
    options.options = {{"dedupWindowSeconds", false, window_seconds, {}},
                       {"retentionEnabled", false, erases, {}},
                       {"retentionSeconds", false, 1, {}}};
    cluster.insist(options);
    const auto window_end = cluster.now_us() + window_seconds * second;
    execute(push_ids({"original"}));
    return window_end;
  }
  domain::transaction put(std::string key) {
    domain::transaction out;
    out.request_id = cluster.fresh_uuid();
    out.kind = domain::request_kind::transaction;
    auto& item = out.kv.emplace_back();
    item.kind = domain::kv_op_kind::put;
    item.ns = "space";
    item.key = std::move(key);
    item.value = domain::slice::own("0");
    return out;
  }
  domain::pop pop(std::string_view group = domain::queue_mode_group) {
    domain::pop out;
    out.request_id = cluster.fresh_uuid();
    out.queue = "q";
    out.group = group;
    out.lease_seconds = 600;
    return out;
  }
  using pending_reply = std::shared_ptr<std::optional<domain::reply>>;
  /// Starts a command exactly once; `insist` sometimes disconnects and resends.
  pending_reply start(const domain::command& command) {
    auto reply = std::make_shared<std::optional<domain::reply>>();
    actors::submit message;
    message.requests.push_back(
      {std::make_shared<const domain::command>(command),
       actors::on_reply(
         [reply](domain::reply value) { *reply = std::move(value); })});
    caf::anon_send(node().node()->tenant_group_of(0), std::move(message));
    return reply;
  }
  domain::reply execute(const domain::command& command) {
    const auto reply = start(command);
    for (int n = 0; n < 100 && !*reply; ++n)
      pass(moment_us);
    return reply->value();
  }
  /// A step that completes the batch's message and pushes to its partition. The
  /// disk becomes slow, so the push is still in flight when `next` is served.
  domain::commit_steps refill(const domain::pop& first) {
    const auto batch = std::get<domain::pop_reply>(execute(first));
    domain::commit_steps out;
    auto& body = out.steps.emplace_back().body = push("q");
    auto& ack = body.acks.emplace_back();
    ack.transaction_id = batch.partitions.at(0).messages.at(0).transaction_id;
    ack.partition = batch.partitions[0].id;
    ack.group = first.group;
    ack.lease_id = to_string(batch.lease_id);
    out.next = first;
    out.next->request_id = cluster.fresh_uuid();
    node().scheduler().sync_takes(moment_us, moment_us);
    return out;
  }
  /// The batch that follows the steps, from another pop if they leased none.
  domain::popped_partition next_batch(const domain::commit_steps& steps) {
    auto reply = execute(steps);
    if (domain::pop_reply_of(reply)->partitions.empty())
      reply = execute(pop(steps.next->group));
    return domain::pop_reply_of(reply)->partitions.at(0);
  }

  bool delivers(const domain::pop& command) {
    return !std::get<domain::pop_reply>(cluster.insist(command))
              .partitions.empty();
  }

  world cluster;

private:
  static world::options options_of(uint32_t nodes) {
    world::options out;
    out.seed = GENERATE(range<uint64_t>(1, 21));
    UNSCOPED_INFO("seed " << out.seed);
    out.nodes = nodes;
    return out;
  }

  uint64_t request_ = UINT64_MAX; // counts down; the world's ids count up
};

} // namespace

TEST_CASE("a claim from an earlier leadership takes nothing in the next") {
  race run;
  run.cluster.insist(run.push("q"));
  run.node().scheduler().hold_back(actor_kind::consumer_group, held_us);
  auto pop = run.pop();
  pop.partition = "p";
  run.send(pop);
  run.node().fail_actor(0);
  run.send(run.push("other"));
  run.pass(2 * held_us);
  run.node().heal();
  CHECK(run.delivers(run.pop()));
}

TEST_CASE(
  "a lease that commits long after its client disconnected is released") {
  race run;
  run.cluster.insist(run.push("q"));
  auto first = run.pop();
  first.auto_ack = true;
  REQUIRE(run.delivers(first));
  // Its deadline wakes the consumer group, later than an idle actor stays
  // loaded.
  auto pop = run.pop();
  pop.wait = true;
  pop.timeout_ms = 5000;
  auto waits = run.send(pop);
  run.pass(4 * second);
  run.node().scheduler().hold_back(actor_kind::log_writer, 8 * second);
  run.send(run.push("q"));
  run.hang_up(waits);
  run.pass(8 * second + moment_us);
  CHECK(run.delivers(run.pop()));
}

TEST_CASE("a waiting watch in a cluster replies with the changed key") {
  race run{3};
  domain::watch_keys watch;
  watch.ns = "space";
  run.cluster.at(run.cluster.now_us() + held_us, [&] {
    auto put = std::make_shared<const domain::command>(run.put("key"));
    run.node().clients()->submit(0, put, UINT64_MAX);
  });
  auto reply = std::get<domain::watch_reply>(run.cluster.insist(watch));
  REQUIRE(reply.rows.size() == 1);
  CHECK(reply.rows[0].key == "key");
}

TEST_CASE("a watch misses no version that commits after a later one") {
  race run;
  domain::watch_keys watch;
  watch.ns = "space";
  watch.timeout_ms = 10;
  std::set<std::string> reported;
  auto follow = [&] {
    auto reply = std::get<domain::watch_reply>(run.cluster.insist(watch));
    for (auto& row : reply.rows)
      reported.insert(row.key);
    watch.after = reply.next;
  };
  run.cluster.insist(run.put("first"));
  follow();
  auto slow = run.put("slow");
  slow.pushes = run.push("q").pushes;
  run.node().scheduler().hold_back(actor_kind::partition, held_us);
  run.send(slow);
  run.cluster.insist(run.put("quick"));
  follow();
  run.pass(held_us);
  follow();
  CHECK(reported == std::set<std::string>{"first", "slow", "quick"});
}

TEST_CASE("a consumer group that waits while its queue is deleted gets all "
          "messages of the recreated queue") {
  race run;
  run.cluster.insist(run.push("q"));
  auto waits = run.pop("g");
  waits.mode = domain::subscription_mode::from_new;
  waits.wait = true;
  waits.timeout_ms = 30'000;
  run.send(waits);
  domain::delete_queue deletion;
  deletion.queue = "q";
  run.cluster.insist(deletion);
  for (auto partition : {"a", "b"})
    run.cluster.insist(run.push("q", partition));
  run.pass(moment_us);
  auto later = run.pop("g");
  later.mode = waits.mode;
  CHECK(run.delivers(later));
}

TEST_CASE("a chain that names its partition gives up its flow slot") {
  race run;
  run.cluster.insist(run.push("q"));
  domain::set_flow flow;
  flow.queue = "q";
  flow.group = domain::queue_mode_group;
  flow.policy.emplace().group.concurrency = 1;
  run.cluster.insist(flow);
  auto chain = run.pop();
  chain.partition = "p";
  const auto steps = run.refill(chain);
  run.cluster.insist(run.push("q", "other"));
  CHECK(run.next_batch(steps).partition == "other");
}

TEST_CASE("a conflating group skips a push that a later step supersedes") {
  race run;
  run.cluster.insist(run.push("q"));
  auto conflating = run.pop("g");
  conflating.mode = domain::subscription_mode::all;
  conflating.conflation = true;
  auto steps = run.refill(conflating);
  steps.steps.emplace_back().body = run.push("q");
  CHECK(run.next_batch(steps).messages.at(0).offset == 2);
}

TEST_CASE("a push that arrives in the dedup window is a duplicate, however "
          "late its partition votes") {
  enum class delay { loading, behind_another, beyond_retention };
  const auto cause =
    GENERATE(delay::loading, delay::behind_another, delay::beyond_retention);
  CAPTURE(cause);
  race run;
  const auto window_end = run.open_window(cause == delay::beyond_retention);
  run.cluster.run_until(window_end - held_us / 2);
  const auto wait_us =
    cause == delay::beyond_retention ? 30 * second : 2 * held_us;
  auto& scheduler = run.node().scheduler();
  if (cause == delay::behind_another) {
    auto blocker = run.put("key");
    blocker.pushes = run.push_ids({"shared"}).pushes;
    scheduler.hold_back(actor_kind::kv, wait_us);
    run.send(blocker);
  } else {
    scheduler.hold_back(actor_kind::partition, wait_us);
  }
  const auto reply = run.start(run.push_ids({"original", "shared"}));
  run.pass(held_us);
  REQUIRE_FALSE(reply->has_value());
  if (cause == delay::behind_another)
    run.execute(run.push_ids({"overtaking"}));
  run.pass(wait_us);
  CHECK(
    std::get<domain::transaction_reply>(reply->value()).pushes.at(0).duplicate);
}

TEST_CASE("a timer that fires in the dedup window is a duplicate, however late "
          "its partition votes") {
  race run;
  const auto window_end = run.open_window(true);
  domain::transaction schedule;
  schedule.request_id = run.cluster.fresh_uuid();
  schedule.kind = domain::request_kind::timers;
  auto& timer = schedule.timers.emplace_back();
  timer.kind = domain::timer_op_kind::schedule;
  timer.queue = "q";
  timer.partition = "p";
  timer.timer_key = "key";
  timer.txn = "original";
  timer.delay_us = window_end - held_us - run.cluster.now_us();
  timer.message_id = run.cluster.fresh_uuid();
  timer.payload = domain::slice::own("0");
  run.execute(schedule);
  run.cluster.run_until(window_end - 2 * held_us);
  run.node().scheduler().hold_back(actor_kind::partition, 30 * second);
  run.pass(31 * second);
  const auto next = run.execute(run.push("q"));
  CHECK(std::get<domain::transaction_reply>(next).pushes.at(0).offset == 1);
}

TEST_CASE("a node is healthy when it has applied what it missed") {
  race run{3};
  run.cluster.run_until_whole(30 * second);
  run.pass(10 * second); // leadership settles on the preferred node
  auto& late = run.cluster.at_node(run.cluster.leader_of(0)->id() % 3 + 1);
  run.cluster.crash(late.id(), 3 * second);
  run.cluster.insist(run.push("q"));
  auto missed = run.cluster.leader_of(0)->node()->status(0).commit.load();
  REQUIRE(!late.up());
  late.scheduler().hold_back(actor_kind::log_writer, 3 * second);
  for (int n = 0; n < 1000 && !late.healthy(); ++n)
    run.pass(moment_us);
  REQUIRE(late.healthy());
  CHECK(late.node()->status(0).applied >= missed);
}

TEST_CASE("a commit waits for one round trip and for two syncs that overlap") {
  constexpr int64_t sync_us = 20'000, hop_us = 5000;
  race run{3};
  run.cluster.run_until_whole(30 * second);
  run.pass(10 * second); // leadership settles on the preferred node
  run.cluster.wires().set({.delay_least_us = hop_us, .delay_most_us = hop_us});
  for (raft::node_id id = 1; id <= 3; ++id)
    run.cluster.at_node(id).scheduler().sync_takes(sync_us, sync_us);
  run.pass(second);
  auto& leader = *run.cluster.leader_of(0);
  auto& commit = leader.node()->status(0).commit;
  const auto before = commit.load();
  leader.clients()->submit(
    0, std::make_shared<const domain::command>(run.push("other")), UINT64_MAX);
  run.pass(sync_us + 2 * hop_us - 1);
  CHECK(commit == before);
  run.pass(hop_us / 2);
  CHECK(commit > before);
}

// The wall clock steps back, so the cluster clock is slewed down and every
// alarm rings before the cluster clock has reached its time.
TEST_CASE("deadlines are met while the cluster clock is slowed down") {
  constexpr uint32_t delay_s = 4;
  race run;
  run.cluster.insist(run.push("q"));
  auto held = run.pop();
  held.lease_seconds = delay_s;
  auto waiting = run.pop();
  waiting.wait = true;
  waiting.timeout_ms = 2 * delay_s * 1000;
  auto consume = [&] {
    auto request = run.pop();
    request.auto_ack = true;
    REQUIRE(run.delivers(request));
  };
  auto configure = [&](const char* option, uint32_t value) {
    domain::configure_queue request;
    request.queue = "q";
    request.options.push_back({option, false, value, {}});
    run.cluster.insist(request);
  };
  run.node().jump_wall_clock(-60 * second);
  run.pass(second / 2);
  const auto started = run.cluster.now_us();
  auto allowed_us = second / 2;

  SECTION("a timer fires") {
    consume();
    domain::transaction request;
    request.request_id = run.cluster.fresh_uuid();
    request.kind = domain::request_kind::timers;
    auto& timer = request.timers.emplace_back();
    timer.kind = domain::timer_op_kind::schedule;
    timer.queue = timer.timer_key = "q";
    timer.partition = "p";
    timer.message_id = run.cluster.fresh_uuid();
    timer.delay_us = delay_s * second;
    timer.payload = domain::slice::own("0");
    run.cluster.insist(request);
    CHECK(run.delivers(waiting));
  }
  SECTION("a lease expires") {
    REQUIRE(run.delivers(held));
    CHECK(run.delivers(waiting));
  }
  SECTION("a retry delay ends") {
    configure("retryDelay", delay_s * 1000);
    const auto batch =
      std::get<domain::pop_reply>(run.cluster.insist(run.pop()));
    domain::transaction request;
    request.request_id = run.cluster.fresh_uuid();
    request.kind = domain::request_kind::ack;
    auto& ack = request.acks.emplace_back();
    ack.transaction_id = batch.partitions.at(0).messages.at(0).transaction_id;
    ack.partition = batch.partitions[0].id;
    ack.lease_id = to_string(batch.lease_id);
    ack.status = domain::ack_status::failed;
    run.cluster.insist(request);
    CHECK(run.delivers(waiting));
  }
  SECTION("a delayed message becomes visible") {
    consume();
    configure("delayedProcessing", delay_s);
    run.cluster.insist(run.push("q"));
    CHECK(run.delivers(waiting));
  }
  SECTION("a waiting pop times out") {
    consume();
    waiting.timeout_ms = delay_s * 1000;
    CHECK_FALSE(run.delivers(waiting));
  }
  SECTION("a waiting pop by label times out") {
    waiting.queue.reset();
    waiting.name_space = "unused";
    waiting.timeout_ms = delay_s * 1000;
    CHECK_FALSE(run.delivers(waiting));
  }
  SECTION("the janitor expires a key, and its watch is notified") {
    allowed_us += second; // the janitor's interval
    auto request = run.put("lock");
    request.kv[0].ttl_seconds = delay_s;
    run.cluster.insist(request);
    domain::watch_keys watch;
    watch.ns = "space";
    watch.timeout_ms = waiting.timeout_ms;
    watch.after = std::get<domain::watch_reply>(run.cluster.insist(watch)).next;
    const auto changes =
      std::get<domain::watch_reply>(run.cluster.insist(watch));
    CHECK(changes.rows.at(0).deleted);
  }
  const auto elapsed_us = run.cluster.now_us() - started;
  CHECK(elapsed_us >= delay_s * second);
  CHECK(elapsed_us < delay_s * second + allowed_us);
  CHECK(run.node().clock_error_us(0) < -second / 10); // it was slewed
}

} // namespace races_test
