// A worker's whole step, over and over: pop a batch under a lease, then one
// transaction that acks it and pushes as many to another queue.

#include "bench/load/frames.hpp"

#include <fmt/format.h>

#include <span>

namespace queen::bench {

namespace {

class stepper {
public:
  explicit stepper(const settings& s)
    : s_(s), from_(fresh_name("in")), to_(fresh_name("out")),
      payload_(payload_of(s.payload_bytes)),
      pop_path_("/api/v1/pop/queue/" + from_ +
                "?consumerGroup=bench&subscriptionMode=all&batch=" +
                std::to_string(s.batch) + (s.frames ? "&frames=true" : "")),
      steps_pop_path_(fmt::format(
        "/api/v1/pop/queue/{}?consumerGroup=bench&subscriptionMode=all"
        "&batch={}&partitions={}&perPartition={}",
        from_, s.batch * s.steps, s.steps, s.batch)),
      next_(fmt::format(
        R"("next":{{"queue":"{}","consumerGroup":"bench","subscriptionMode":"all",)"
        R"("batch":{},"partitions":{},"perPartition":{}}})",
        from_, s.batch * s.steps, s.steps, s.batch)) {}

  void fill(double steps) {
    preload(s_, from_, static_cast<uint64_t>(steps * s_.batch));
  }

  /// Limits that the broker must track but that no run reaches. Each key is
  /// the name of one partition.
  void set_flow_policy() {
    const std::string limits =
      R"("concurrency":100000,"rate":{"messages":1000000,"burst":1000000})";
    auto policy = "{" + limits + R"(,"keys":{)";
    for (int key = 0; key < s_.flow_keys; ++key)
      policy += "\"p" + std::to_string(key) + "\":{" + limits + "},";
    policy.back() = '}';
    policy.push_back('}');
    const auto path = "/api/v1/consumer-groups/bench/queues/" + from_ + "/flow";
    until_done(s_, 1, [&](connection& c) -> awaitable<uint64_t> {
      expect(co_await c.put(path, policy), 200, "\"success\":true");
      co_return 0;
    });
  }

  awaitable<uint64_t> operator()(connection& c) {
    auto began = clock::now();
    auto got = co_await c.get(pop_path_);
    if (got.status == 204) {
      ++empty_;
      co_return 0;
    }
    expect(got, 200, s_.frames ? "QPF1" : "\"messages\":[{");
    auto batch = s_.frames ? read_frames(got.body) : read_popped(got.body);
    auto count = batch.transaction_ids.size();
    write_step(batch);
    auto between = clock::now();
    pops_.add(micros(between - began));
    got = co_await c.post("/api/v1/transaction", body_);
    expect(got, 200, "\"success\":true");
    commits_.add(micros(clock::now() - between));
    co_return count;
  }

  /// One request commits a step for each leased partition, and leases the next
  /// ones.
  awaitable<uint64_t> commit_and_pop(connection& c) {
    auto& held = held_[&c];
    if (held.empty()) {
      const auto first = co_await c.get(steps_pop_path_);
      if (first.status == 204)
        co_return 0;
      expect(first, 200, R"("messages":[{)");
      held = first.body;
    }
    uint64_t count = 0;
    request_.assign(R"({"steps":[)");
    for (const auto& batch : read_partitions(held)) {
      write_step(batch);
      request_.append(body_).push_back(',');
      count += batch.transaction_ids.size();
      ++steps_;
    }
    request_.back() = ']';
    request_.append(",").append(next_).append("}");
    held = next_batch(co_await c.post("/api/v1/steps", request_));
    co_return count;
  }

  uint64_t steps() const { return steps_; }

  void report(outcome& out) const {
    auto put = [&](const char* name, uint64_t value) {
      out.extra[name] = static_cast<double>(value);
    };
    put("empty_pops", empty_);
    put("pop_p50_us", pops_.percentile(.5));
    put("pop_p99_us", pops_.percentile(.99));
    put("commit_p50_us", commits_.percentile(.5));
    put("commit_p99_us", commits_.percentile(.99));
  }

private:
  void write_step(const popped& batch) {
    body_.assign("{\"operations\":[");
    const std::span ids{batch.transaction_ids};
    for (auto id : s_.ack_last ? ids.last(1) : ids) {
      body_.append("{\"type\":\"ack\",\"transactionId\":\"").append(id);
      body_.append("\",\"partitionId\":\"").append(batch.partition_id);
      body_.append("\",\"consumerGroup\":\"bench\",\"leaseId\":\"");
      body_.append(batch.lease_id).append("\"},");
    }
    if (s_.frames) {
      body_.back() = ']';
      head_.swap(body_);
      head_.push_back('}');
      return write_frames_step(body_, head_, to_, batch.partition_id, payload_,
                               batch.transaction_ids.size());
    }
    // What a partition's messages lead to goes to one partition, as a
    // pipeline that is keyed by entity does.
    body_.append("{\"type\":\"push\",\"items\":[");
    for (size_t i = 0; i < batch.transaction_ids.size(); ++i) {
      if (i)
        body_.push_back(',');
      append_item(body_, to_, batch.partition_id, payload_);
    }
    body_.append("]}]}");
  }

  const settings& s_;
  std::string from_, to_, payload_, pop_path_, steps_pop_path_, next_;
  std::string body_, head_, request_;
  std::map<const connection*, std::string> held_; // leased batches, as JSON
  uint64_t empty_ = 0, steps_ = 0;
  histogram pops_, commits_; // microseconds
};

} // namespace

outcome run_txn(const settings& s, const rig& watch) {
  outcome out;
  stepper steps{s};
  steps.fill(steps_per_s_max * s.seconds);
  closed_loop(s, watch, out, std::ref(steps));
  steps.report(out);
  return out;
}

outcome run_steps(const settings& s, const rig& watch) {
  if (s.frames)
    throw std::runtime_error("steps have no binary form");
  outcome out;
  stepper steps{s};
  steps.fill(static_cast<double>(backlog_steps(s)));
  if (s.flow_keys > 0)
    steps.set_flow_policy();
  closed_loop(s, watch, out,
              [&](connection& c) { return steps.commit_and_pop(c); });
  out.count_steps(steps.steps(), backlog_steps(s));
  return out;
}

outcome run_latency(const settings& s, const rig& watch) {
  outcome out;
  stepper steps{s};
  steps.fill(s.rate * s.seconds * 1.2 + 1000);
  open_loop(s, watch, out, std::ref(steps));
  steps.report(out);
  return out;
}

} // namespace queen::bench
