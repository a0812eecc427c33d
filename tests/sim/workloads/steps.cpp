// Workers that commit one step per message with `commit_steps`, take their next
// batch and its state from the same request, and resend under idempotency keys.
// A partition's state counts its steps, so it must equal the offset of the next
// message. In the partition "chain", each step pushes the next input.

#include "actors/domain/operations.hpp"
#include "tests/sim/checkers/effects.hpp"
#include "tests/sim/workloads/workloads.hpp"

#include <map>

namespace queen::sim {

namespace {

class steps_workload : public workload {
  static constexpr uint32_t partitions = 4, workers = 4, lease_seconds = 2;
  static constexpr int attempts_max = 3;
  static constexpr size_t chain_length = 8;

public:
  using workload::workload;

  void prepare() override { began_exact_ = has_exact_acks(); }
  void start() override {
    for (uint32_t p = 0; p < partitions; ++p)
      produce("p" + std::to_string(p));
    if (!inputs_.contains("chain"))
      produce("chain", chain_length);
    for (uint32_t n = 0; n < workers; ++n)
      work();
  }
  complaints check() override;

private:
  struct planned_step {
    size_t number = 0; // in `deeds_`
    std::string partition;
    domain::transaction body;
    bool maybe_committed = false;
  };

  static bool has_timer(const std::string& id) {
    return domain::id_hash(id) % 3 == 0;
  }

  /// With `successors`, it pushes one input and leaves those to the steps.
  client produce(std::string partition, size_t successors = 0) {
    client_scope scope{*this};
    while (more()) {
      auto id = fresh_name("m");
      inputs_[partition].push_back(id);
      for (size_t n = 0; n < successors; ++n)
        inputs_[partition].push_back(fresh_name("m"));
      inputs_total_ += 1 + successors;
      for (auto end = fate::unknown; end != fate::done;) {
        auto push = call(domain::request_kind::push);
        push.pushes.push_back(message("steps-in", partition, id, "0"));
        auto response = co_await in_.ask(std::move(push));
        end = response.end();
        co_await pause(end == fate::done ? 30'000 : 200'000);
      }
      if (successors > 0)
        break;
    }
  }

  domain::pop new_pop() {
    domain::pop pop;
    pop.request_id = in_.fresh_uuid();
    pop.tenant = options_.tenant;
    pop.queue = "steps-in";
    pop.group = "g";
    pop.mode = domain::subscription_mode::all;
    pop.batch = 1 + static_cast<uint32_t>(below(6));
    pop.partitions = 1 + static_cast<uint32_t>(below(3));
    pop.per_partition = static_cast<uint32_t>(below(3));
    pop.lease_seconds = lease_seconds;
    pop.state_namespace = "progress";
    return pop;
  }

  client work() {
    client_scope scope{*this};
    domain::pop_reply batch;
    for (int idle = 0; idle < 10;) {
      if (batch.partitions.empty()) {
        auto response = co_await in_.ask(new_pop());
        auto popped = response.as<domain::pop_reply>();
        if (!popped || popped->partitions.empty()) {
          idle = popped && committed_ == inputs_total_
                   ? 10
                   : idle + (popped ? 1 : 0);
          // Ten of these outlast the lease of a batch that a worker dropped.
          co_await in_.sleep(second / 2);
          continue;
        }
        batch = *popped;
      }
      idle = 0;
      auto steps = plan_steps(batch);
      batch = {};
      if (below(12) == 0) // the lease may expire
        co_await pause(3 * second);
      for (int attempt = 0; attempt < attempts_max; ++attempt) {
        auto response = co_await in_.ask(request_for(steps));
        auto reply = response.as<domain::steps_reply>();
        record(steps, reply);
        // Sometimes a response counts as lost, and its batch expires.
        if (reply && below(8) != 0) {
          if (auto next = domain::pop_reply_of(*response.reply))
            batch = *next;
          break;
        }
        co_await pause(100'000);
      }
    }
  }

  std::vector<planned_step> plan_steps(const domain::pop_reply& batch) {
    std::vector<planned_step> steps;
    for (size_t i = 0; i < batch.partitions.size(); ++i) {
      auto& popped = batch.partitions[i];
      auto& state = batch.state.at(i);
      const uint64_t counted =
        state.version == 0 ? 0 : std::stoull(state.value);
      if (counted < popped.messages.front().offset)
        in_.complain("the state of " + popped.partition + " counts " +
                     std::to_string(counted) + " steps at offset " +
                     std::to_string(popped.messages.front().offset));
      for (auto& input : popped.messages) {
        deeds_.push_back({fresh_name("s"), fate::unknown, {}});
        input_of_.emplace_back(input.transaction_id);
        steps.push_back({deeds_.size() - 1, popped.partition,
                         step_for(batch, popped, input, deeds_.back().name)});
      }
    }
    return steps;
  }

  domain::transaction step_for(const domain::pop_reply& batch,
                               const domain::popped_partition& popped,
                               const domain::message_view& input,
                               const std::string& name) {
    const std::string id{input.transaction_id};
    const auto label = '"' + name + '"';
    auto step = call(domain::request_kind::transaction);
    step.short_reply = true;
    step.key_id = in_.fresh_uuid();
    step.fingerprint = 1;
    auto& ack = step.acks.emplace_back();
    ack.transaction_id = id;
    ack.partition = popped.id;
    ack.group = "g";
    ack.lease_id = to_string(batch.lease_id);
    step.pushes.push_back(message("steps-out", popped.partition, id, label));
    if (popped.partition == "chain" && input.offset < chain_length)
      step.pushes.push_back(message(
        "steps-in", "chain", inputs_["chain"].at(input.offset + 1), "0"));
    // Holds only if the partition's previous step has committed. Exact acks
    // ensure that without a condition.
    auto& count = step.kv.emplace_back();
    count.kind = domain::kv_op_kind::incr;
    count.ns = "progress";
    count.key = popped.partition;
    count.delta.integer = 1;
    count.min = domain::number{true, static_cast<int64_t>(input.offset + 1), 0};
    count.required = !began_exact_;
    auto& marker = step.kv.emplace_back();
    marker.kind = domain::kv_op_kind::put;
    marker.ns = "steps-marker";
    marker.key = id;
    marker.value = domain::slice::own(label);
    if (has_timer(id)) {
      auto& timer = step.timers.emplace_back();
      timer.queue = "steps-late";
      timer.timer_key = timer.txn = id;
      timer.delay_us = static_cast<int64_t>(below(4 * second));
      timer.message_id = in_.fresh_uuid();
      timer.payload = domain::slice::own(label);
    }
    return step;
  }

  domain::commit_steps request_for(const std::vector<planned_step>& steps) {
    domain::commit_steps request;
    request.tenant = options_.tenant;
    for (auto& step : steps) {
      auto& body = request.steps.emplace_back().body;
      body = step.body;
      body.request_id = in_.fresh_uuid();
    }
    if (below(5) != 0)
      request.next = new_pop();
    return request;
  }

  /// `reply` is null if the outcome is unknown.
  void record(std::vector<planned_step>& steps,
              const domain::steps_reply* reply) {
    std::set<std::string> broken; // partitions with a step that did not commit
    for (size_t i = 0; i < steps.size(); ++i) {
      auto& step = steps[i];
      auto& end = deeds_[step.number].end;
      auto result =
        reply ? std::get_if<domain::transaction_reply>(&reply->results.at(i))
              : nullptr;
      if (result && result->reason == domain::abort_reason::none) {
        committed_ += std::exchange(end, fate::done) == fate::done ? 0 : 1;
        continue;
      }
      const bool follows_failure = !broken.insert(step.partition).second;
      if (result && end == fate::done)
        in_.complain("a resent step lost its first result: " + result->error);
      else if (result && !follows_failure &&
               result->reason != domain::abort_reason::rejected_ack)
        in_.complain("a step missed the effects of earlier ones: " +
                     result->error);
      step.maybe_committed = step.maybe_committed || !result;
      if (end != fate::done)
        end = step.maybe_committed ? fate::unknown : fate::refused;
    }
  }

  std::map<std::string, std::vector<std::string>> inputs_; // by partition
  size_t inputs_total_ = 0, committed_ = 0;
  bool began_exact_ = false; // no lease has cumulative acks
  std::vector<deed> deeds_;
  std::vector<std::string> input_of_; // parallel to `deeds_`
};

complaints steps_workload::check() {
  work(); // finishes what the workers left
  until_done();
  in_.run_until(in_.now_us() + 10 * second); // the last timers fire
  complaints failures;
  std::map<std::string, uint64_t> found;
  for (auto& [partition, ids] : inputs_) {
    auto outputs = messages_of("steps-out", partition);
    const bool in_order =
      outputs.size() <= ids.size() &&
      std::equal(outputs.begin(), outputs.end(), ids.begin(),
                 [](auto& output, auto& id) { return output.id == id; });
    if (!in_order)
      failures.push_back(partition +
                         " has outputs that differ from its inputs");
    else if (outputs.size() < ids.size())
      failures.push_back(partition + " stopped after " +
                         std::to_string(outputs.size()) + " of its inputs");
    auto counted = value_of("progress", partition).value;
    if (!outputs.empty() && counted != std::to_string(outputs.size()))
      failures.push_back(std::string{partition}
                           .append(" counted ")
                           .append(counted)
                           .append(" steps"));
    for (auto& output : outputs)
      ++found["output of " + output.id + output.payload];
    for (auto& id : ids)
      ++found["marker of " + id + value_of("steps-marker", id).value];
  }
  for (auto& fired : messages_of("steps-late", "Default"))
    ++found["timer of " + fired.id + fired.payload];
  for (size_t n = 0; n < deeds_.size(); ++n)
    for (const std::string part : {"output of ", "marker of ", "timer of "})
      if (part != "timer of " || has_timer(input_of_[n])) {
        auto mark = part + input_of_[n];
        deeds_[n].marks.push_back(
          {mark, found[mark + '"' + deeds_[n].name + '"']});
      }
  add(failures, check_effects(deeds_));
  return failures;
}

} // namespace

std::unique_ptr<workload> step_batches(world& cluster,
                                       const workload_options& options) {
  return std::make_unique<steps_workload>(cluster, options);
}

} // namespace queen::sim
