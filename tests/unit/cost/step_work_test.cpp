// Counts the work of a payment step: an ack, a marker, the entity's state, a
// receipt and a timer, with its share of the next pop. Unlike times, counts are
// the same on every machine. Lower a ceiling whenever a change allows it.

#include "actors/node/buffered_store.hpp"
#include "persistence/store/recorded_batch.hpp"
#include "tests/unit/actors/diagnostics/test_node.hpp"

#include <cstdlib>
#include <new>

namespace step_work_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;

namespace {

thread_local uint64_t allocations = 0;

struct work {
  uint64_t steps = 0, spawns = 0, messages = 0, allocations = 0;
  uint64_t reads = 0, writes = 0; // that would reach RocksDB
  uint64_t message_reads = 0;

  double per_step(uint64_t count) const {
    return static_cast<double>(count) / static_cast<double>(steps);
  }
};

class counting_store : public persistence::memory_store {
public:
  explicit counting_store(work& counts)
    : memory_store(std::make_shared<persistence::memory_volume>(), "store"),
      counts_(counts) {}

  std::optional<std::string> get(std::string_view key) const override {
    ++counts_.reads;
    counts_.message_reads += key.starts_with('a') ? 1 : 0;
    return memory_store::get(key);
  }
  std::unique_ptr<persistence::cursor>
  scan(std::string_view lower, std::string_view upper) const override {
    ++counts_.reads;
    return memory_store::scan(lower, upper);
  }
  result<void> write(persistence::write_batch& batch) override {
    counts_.writes +=
      static_cast<persistence::recorded_batch&>(batch).operations().size();
    const auto before = allocations;
    auto written = memory_store::write(batch);
    allocations = before; // the map's nodes are not the broker's work
    return written;
  }

private:
  work& counts_;
};

/// A node with one lane and far more entities than loaded actors.
class payment_node : public test_node {
public:
  static constexpr size_t entities = 2048;

  payment_node(work& counts, uint32_t per_request)
    : test_node(
        1, [](node_settings& settings) { settings.loaded_actors_max = 512; },
        [&counts](node_parts& parts) {
          parts.lanes = lane_plan{1};
          parts.open_store = [&counts](const std::string&) {
            return make_buffered_store(std::make_unique<counting_store>(counts),
                                       128 << 10, 16 << 20);
          };
        }),
      counts_(counts), per_request_(per_request) {
    std::vector<std::string> customers(entities);
    for (size_t i = 0; i < entities; ++i)
      customers[i] = "c" + std::to_string(i);
    push("payments", customers);
    batch_ = std::get<pop_reply>(execute(next_pop()));
  }

  /// Commits the leased batch, and leases the next one.
  void commit_batch() {
    REQUIRE(batch_.partitions.size() == per_request_);
    commit_steps request{default_tenant(), {}, next_pop()};
    for (const auto& leased : batch_.partitions)
      request.steps.push_back({payment(leased), {}});
    const auto receiver = std::make_shared<port>();
    send(std::move(request), receiver);
    run_counted();
    const auto& reply = std::get<steps_reply>(receiver->reply.value());
    for (const auto& outcome : reply.results)
      if (std::get<transaction_reply>(outcome).reason != abort_reason::none)
        FAIL("a step was aborted");
    counts_.steps += reply.results.size();
    batch_ = std::get<pop_reply>(reply.next.value());
  }

private:
  void run_counted() {
    const auto& system = scheduler().system();
    const auto last_actor = system.latest_actor_id();
    const auto allocations_before = allocations;
    counts_.messages += run(); // each activation takes one message
    counts_.allocations += allocations - allocations_before;
    counts_.spawns += system.latest_actor_id() - last_actor;
  }

  uuid new_id() { return pushes("", {}).request_id; }

  pop next_pop() {
    pop request;
    request.request_id = new_id();
    request.tenant = default_tenant();
    request.queue = "payments";
    request.group = "billing";
    request.mode = subscription_mode::all;
    request.batch = request.partitions = per_request_;
    request.per_partition = 1;
    request.state_namespace = "accounts";
    return request;
  }

  transaction payment(const popped_partition& leased) {
    auto body = pushes("receipts", {leased.partition});
    body.kind = request_kind::transaction;
    const auto payment_id = to_string(new_id());
    body.acks.push_back({std::string{leased.messages.at(0).transaction_id},
                         leased.id, batch_.group, to_string(batch_.lease_id),
                         ack_status::completed, "", std::nullopt});
    auto& marker = body.kv.emplace_back();
    marker.kind = kv_op_kind::put_if_absent;
    marker.ns = "once";
    marker.key = payment_id;
    marker.value = slice::own("true");
    marker.ttl_seconds = 86400;
    marker.required = true;
    auto& state = body.kv.emplace_back();
    state.kind = kv_op_kind::put;
    state.ns = "accounts";
    state.key = leased.partition;
    state.value = slice::own(R"({"balance":100})");
    auto& reminder = body.timers.emplace_back();
    reminder.queue = "reminders";
    reminder.timer_key = reminder.txn = payment_id;
    reminder.delay_us = 86400 * second_us;
    reminder.message_id = new_id();
    reminder.payload = slice::own("1");
    return body;
  }

  work& counts_;
  uint32_t per_request_;
  pop_reply batch_;
};

work measure(uint32_t per_request) {
  work counts;
  payment_node node{counts, per_request};
  while (counts.steps < payment_node::entities / 4) // fills the pools
    node.commit_batch();
  counts = {};
  while (counts.steps < payment_node::entities / 2)
    node.commit_batch();
  return work{counts}; // a copy, without the node's shutdown
}

} // namespace

TEST_CASE("the work of a step is bounded, with 16 steps per request") {
  const auto counts = measure(16);
  CHECK(counts.per_step(counts.spawns) <= 0);
  CHECK(counts.per_step(counts.messages) <= 2);
  CHECK(counts.per_step(counts.reads) <= 2.5);
  CHECK(counts.per_step(counts.writes) <= 12);
  CHECK(counts.per_step(counts.allocations) <= 75);
}

TEST_CASE("the work of a step is bounded, with one step per request") {
  const auto counts = measure(1);
  CHECK(counts.per_step(counts.messages) <= 14);
  CHECK(counts.per_step(counts.allocations) <= 130);
}

TEST_CASE("a pop reads no job beyond its byte limit") {
  work counts;
  test_node node{
    1, [](node_settings& settings) { settings.limits.reply_bytes_max = 1000; },
    [&counts](node_parts& parts) {
      parts.open_store = [&counts](const std::string&) {
        return std::unique_ptr<persistence::store>{
          std::make_unique<counting_store>(counts)};
      };
    }};
  configure_queue jobs;
  jobs.tenant = default_tenant();
  jobs.queue = "jobs";
  jobs.options = {{"unordered", false, 1, {}}};
  node.execute(jobs);
  auto pushed = node.pushes("jobs", std::vector<std::string>(16, "p"));
  for (size_t i = 1; i < pushed.pushes.size(); ++i)
    pushed.pushes[i].payload = slice::own(std::string(600, '1'));
  node.execute(pushed);
  pop request;
  request.request_id = node.pushes("", {}).request_id;
  request.tenant = default_tenant();
  request.queue = "jobs";
  request.batch = request.partitions = 16;
  CHECK(std::get<pop_reply>(node.execute(request)).partitions.size() == 3);
  CHECK(counts.message_reads == 3);
}

} // namespace step_work_test

// The sanitizers replace these operators themselves.
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
void* operator new(size_t bytes) {
  ++step_work_test::allocations;
  if (void* memory = std::malloc(bytes))
    return memory;
  throw std::bad_alloc{};
}
void operator delete(void* memory) noexcept {
  std::free(memory);
}
void operator delete(void* memory, size_t) noexcept {
  std::free(memory);
}
#endif
