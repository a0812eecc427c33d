// Admission in front of a model of the broker core, in virtual time: one
// processor that works first in, first out, followed by a fixed commit delay.

#include "actors/node/admission/admission.hpp"

#include <catch2/catch.hpp>

#include <functional>
#include <numeric>

namespace fairness_test {

using namespace queen;
using actors::admission;
using command_ptr = std::shared_ptr<const domain::command>;

constexpr int64_t millisecond = 1000, second = 1000 * millisecond;

command_ptr push(size_t messages, const std::string& queue,
                 uint8_t tenant = 0) {
  domain::transaction transaction;
  transaction.tenant.bytes[0] = tenant;
  transaction.pushes.resize(messages);
  for (auto& item : transaction.pushes)
    item.queue = queue;
  return std::make_shared<const domain::command>(std::move(transaction));
}

command_ptr ack() {
  domain::transaction transaction;
  transaction.acks.resize(1);
  return std::make_shared<const domain::command>(std::move(transaction));
}

struct tally {
  int64_t completed = 0, rejected = 0;
  int64_t slowest_us = 0, slowest_rejection_us = 0;
};

class model : admission::delegate {
public:
  explicit model(actors::admission_limits limits = {})
    : admission_(limits, *this) {}

  /// Returns the request's id. `client` 0 takes a new connection.
  uint64_t send(const command_ptr& command, tally& results, bool repeat = false,
                uint64_t client = 0) {
    auto request = std::make_unique<model_request>();
    request->command = command;
    request->client = client != 0 ? client : ++last_client_;
    request->results = &results;
    request->sent_us = now_us_;
    request->repeat = repeat;
    return admission_.admit(std::move(request));
  }
  void closed_loop(int clients, const command_ptr& command, tally& results) {
    for (int i = 0; i < clients; ++i)
      send(command, results, true);
  }
  /// Calls `each_millisecond` as time passes.
  void run(
    int64_t duration_us,
    const std::function<void()>& each_millisecond = [] {}) {
    for (const auto end_us = now_us_ + duration_us; now_us_ < end_us;) {
      const auto until_us = now_us_ + millisecond;
      each_millisecond();
      while (!replies_.empty() && replies_.begin()->first <= until_us) {
        const auto reply = replies_.extract(replies_.begin());
        now_us_ = reply.key();
        complete(reply.mapped());
      }
      now_us_ = until_us;
      if (now_us_ % (100 * millisecond) == 0)
        admission_.tick(now_us_);
    }
  }
  admission& requests() { return admission_; }

  int64_t commit_us = millisecond;
  int64_t slowdown = 1; // of the processor
  bool leader = true;
  std::vector<uint64_t> submitted;

private:
  struct model_request : admission::pending_request {
    tally* results = nullptr;
    int64_t sent_us = 0;
    bool repeat = false;
  };

  void complete(uint64_t id) {
    const auto done = admission_.complete(id);
    const auto& request = static_cast<const model_request&>(*done);
    ++request.results->completed;
    request.results->slowest_us =
      std::max(request.results->slowest_us, now_us_ - request.sent_us);
    if (request.repeat)
      send(request.command, *request.results, true, request.client);
  }
  void send_to_core(uint64_t id,
                    const admission::pending_request& request) override {
    submitted.push_back(id);
    busy_until_us_ = std::max(busy_until_us_, now_us_) +
                     slowdown * actors::profile_of(*request.command, 0).cost;
    replies_.emplace(busy_until_us_ + commit_us, id);
  }
  void cancel(const admission::pending_request&, uint64_t) override {
    FAIL("a submitted request was cancelled");
  }
  void reject(admission::pending_request& rejected,
              const error& reason) override {
    if (reason.code != errc::overloaded)
      FAIL(reason.detail);
    const auto& request = static_cast<const model_request&>(rejected);
    ++request.results->rejected;
    request.results->slowest_rejection_us = std::max(
      request.results->slowest_rejection_us, now_us_ - request.sent_us);
  }
  bool has_leader(uint32_t) const override { return leader; }
  int64_t steady_us() const override { return now_us_; }

  admission admission_;
  int64_t now_us_ = 0, busy_until_us_ = 0;
  uint64_t last_client_ = 1000;
  std::multimap<int64_t, uint64_t> replies_;
};

TEST_CASE("a light client overtakes a heavy one, which loses no throughput") {
  actors::admission_limits limits;
  limits.fair = GENERATE(false, true);
  const auto light_push = push(1, "light", GENERATE(as<uint8_t>{}, 0, 1));
  model node{limits};
  tally heavy, light;
  node.closed_loop(64, push(1000, "heavy"), heavy); // 2 ms each
  node.run(second);
  node.closed_loop(1, light_push, light);
  node.run(second);
  heavy = light = {};
  node.run(second);
  if (limits.fair)
    CHECK(light.slowest_us < 15 * millisecond);
  else
    CHECK(light.slowest_us > 100 * millisecond);
  CHECK(heavy.completed > 480);
  CHECK(heavy.rejected + light.rejected == 0);
}

TEST_CASE("workloads share the node only while their requests alternate") {
  actors::workload_monitor workloads;
  workloads.observe(1, second);
  workloads.observe(2, 2 * second);
  workloads.observe(2, 3 * second);
  CHECK_FALSE(workloads.is_shared(3 * second));
  workloads.observe(1, 3 * second);
  CHECK(workloads.is_shared(3 * second));
  workloads.observe(1, 6 * second);
  CHECK_FALSE(workloads.is_shared(6 * second));
}

TEST_CASE("the window follows a disk that becomes slow") {
  model node;
  tally heavy, light;
  node.closed_loop(64, push(1000, "heavy"), heavy);
  node.closed_loop(1, push(1, "light"), light);
  node.run(second);
  node.commit_us = 30 * millisecond;
  node.run(2 * second);
  heavy = light = {};
  node.run(second);
  CHECK(heavy.completed > 470); // the processor allows 490
  CHECK(light.slowest_us < 2 * node.commit_us);
}

TEST_CASE("a tenant gains no share by using many queues") {
  model node;
  tally wide, narrow;
  for (int queue = 0; queue < 16; ++queue)
    node.closed_loop(4, push(1000, std::to_string(queue), 1), wide);
  node.closed_loop(16, push(1000, "one", 2), narrow);
  node.run(second);
  wide = narrow = {};
  node.run(2 * second);
  CHECK(narrow.completed * 10 > wide.completed * 8);
  CHECK(wide.completed * 10 > narrow.completed * 8);
}

TEST_CASE("sustained overload is shed at once, but not acks or other tenants") {
  model node;
  node.slowdown = 4; // 6,000 pushes a second
  const auto flood_push = push(1, "q"), other_push = push(1, "q", 1),
             one_ack = ack();
  tally flood, other, acks;
  int64_t elapsed_ms = 0;
  auto offer = [&] {
    for (int i = 0; i < 12; ++i)
      node.send(flood_push, flood);
    if (++elapsed_ms % 10 == 0) {
      node.send(other_push, other);
      node.send(one_ack, acks);
    }
  };
  node.run(3 * second, offer);
  flood = other = acks = {};
  node.run(second, offer);
  CHECK(flood.rejected > 5000);
  CHECK(flood.slowest_rejection_us == 0);
  CHECK(flood.completed > 5500);
  CHECK(flood.slowest_us < 300 * millisecond);
  CHECK(other.rejected + acks.rejected == 0);
  CHECK(std::max(other.slowest_us, acks.slowest_us) < 50 * millisecond);

  node.run(second);
  CHECK(node.requests().idle());
  flood = {};
  node.run(second, [&] { node.send(flood_push, flood); });
  CHECK(flood.rejected == 0);
}

TEST_CASE("waiting alone is not overload") {
  actors::admission_limits limits;
  auto command = push(1, "q");
  int clients = 2000;
  uint64_t connections = 0;
  bool repeat = true, leader = true;
  SECTION("a burst") {
    repeat = false;
  }
  SECTION("few clients") {
    clients = 500;
  }
  SECTION("few clients that pipeline") {
    connections = 40;
  }
  SECTION("acks") {
    command = ack();
  }
  SECTION("an election") {
    leader = false;
  }
  SECTION("shedding is disabled") {
    limits.delay_max_us = 0;
  }
  model node{limits};
  node.slowdown = 20;
  node.leader = leader;
  tally results;
  for (int i = 0; i < clients; ++i)
    node.send(command, results, repeat,
              connections > 0 ? static_cast<uint64_t>(i) % connections + 1 : 0);
  node.run(3 * second);
  CHECK(results.slowest_us > 300 * millisecond);
  CHECK(results.rejected == 0);
}

TEST_CASE("the pipelined requests of a client keep their order") {
  model node;
  tally results;
  domain::pop long_poll;
  long_poll.wait = true;
  for (int i = 0; i < 4; ++i)
    node.send(push(1000, "heavy"), results, false, 1);
  node.send(push(1, "light"), results, false, 1);
  node.send(std::make_shared<const domain::command>(long_poll), results, false,
            1);
  node.send(ack(), results, false, 1);
  CHECK(node.submitted.size() == 2);
  node.run(second);
  std::vector<uint64_t> in_order(7);
  std::iota(in_order.begin(), in_order.end(), 1);
  CHECK(node.submitted == in_order);
}

TEST_CASE("a queued request never starts after its client disconnects") {
  model node;
  tally results;
  node.send(push(5000, "q"), results);
  const auto disconnected = node.send(push(1000, "q"), results);
  const auto last = node.send(push(1000, "q"), results);
  node.requests().on_disconnect(disconnected);
  node.run(second / 2);
  CHECK(node.submitted == std::vector<uint64_t>{1, last});
  CHECK(node.requests().idle());
}

TEST_CASE("a response that waits for memory holds up no other request") {
  model node;
  tally results;
  const auto first = node.send(push(5000, "q"), results);
  node.send(push(1000, "q"), results);
  CHECK(node.submitted.size() == 1);
  node.requests().on_reply_deferred(first);
  CHECK(node.submitted.size() == 2);
  node.run(second);
  CHECK(results.completed == 2);
}

} // namespace fairness_test
