// Steps that ack a batch, push as many messages to another queue, and lease the
// next batch in the same request.

#include "bench/load/scenario.hpp"

#include <fmt/format.h>

#include <span>

namespace queen::bench {

namespace {

class stepper {
public:
  explicit stepper(const settings& s)
    : s_(s), from_(fresh_name("in")), to_(fresh_name("out")),
      payload_(payload_of(s.payload_bytes)),
      pop_path_(fmt::format(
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

  /// One request commits a step for each leased partition, and leases the next
  /// ones.
  awaitable<uint64_t> commit_and_pop(connection& c) {
    auto& held = held_[&c];
    if (held.empty()) {
      const auto first = co_await c.get(pop_path_);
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

private:
  void write_step(const popped& batch) {
    body_.assign("{\"operations\":[");
    const std::span ids{batch.transaction_ids};
    for (auto id : s_.ack_last ? ids.last(1) : ids) {
      body_.append("{\"type\":\"ack\",\"transactionId\":\"").append(id);
      body_.append("\",\"partitionId\":\"").append(batch.partition_id);
      body_.append("\",\"consumerGroup\":\"bench\",\"leaseId\":\"");
      body_.append(batch.lease_id);
      body_.append(s_.ack_last ? R"(","through":true},)" : R"("},)");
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
  std::string from_, to_, payload_, pop_path_, next_;
  std::string body_, request_;
  std::map<const connection*, std::string> held_; // leased batches, as JSON
  uint64_t steps_ = 0;
};

} // namespace

outcome run_steps(const settings& s, const rig& watch) {
  outcome out;
  stepper steps{s};
  steps.fill(static_cast<double>(backlog_steps(s)));
  closed_loop(s, watch, out,
              [&](connection& c) { return steps.commit_and_pop(c); });
  out.count_steps(steps.steps(), backlog_steps(s));
  return out;
}

} // namespace queen::bench
