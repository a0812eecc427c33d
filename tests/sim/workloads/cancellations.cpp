// Cancellations that race with a job's timer, its pops, its commits and the
// first pop of a group. A commit increments a key, which shows in the end
// whether it happened: exactly if the cancellation said so, or if there was
// none.

#include "tests/sim/workloads/workloads.hpp"

#include <array>
#include <deque>

namespace queen::sim {

namespace {

class cancellations_workload : public workload {
  static constexpr std::array<std::string_view, 3> groups{
    domain::queue_mode_group, "mailer", "auditor"};

public:
  using workload::workload;

  void start() override {
    for (int n = 0; n < 3; ++n)
      produce();
  }

  complaints check() override {
    in_.run_until(in_.now_us() +
                  10 * second); // timers, leases and backoffs end
    for (const auto& queue : queues_)
      for (const auto group : groups)
        drain(queue, group);
    complaints out;
    for (const auto& pushed : jobs_)
      for (const auto group : groups) {
        const auto key = pushed.name + "/" + std::string{group};
        const auto commits = value_of("commits", key).value;
        const auto expected = pushed.commits(group);
        if ((!commits.empty() && commits != "1") ||
            (expected && *expected == commits.empty()))
          out.push_back(key + " has \"" + commits +
                        "\" commits, which contradicts the replies");
      }
    return out;
  }

private:
  struct job {
    std::string name;
    bool cancel_sent = false;
    std::optional<domain::job_reply> cancellation = std::nullopt;

    /// None if the cancellation's outcome is unknown.
    std::optional<bool> commits(std::string_view group) const {
      if (!cancellation)
        return cancel_sent ? std::nullopt : std::optional{true};
      if (cancellation->job)
        for (const auto& progress : cancellation->job->groups)
          if (progress.group == group)
            return progress.status == domain::job_status::completed ||
                   !cancellation->changed;
      return !cancellation->changed;
    }
  };

  domain::pop new_pop(const std::string& queue, std::string_view group) {
    domain::pop request;
    request.request_id = in_.fresh_uuid();
    request.tenant = options_.tenant;
    request.queue = queue;
    request.group = group;
    request.mode = domain::subscription_mode::all;
    request.batch = request.partitions = 1;
    request.lease_seconds = 2;
    return request;
  }

  domain::transaction step_for(const domain::pop_reply& batch, bool completes) {
    const auto& popped = batch.partitions.at(0);
    auto request = call(domain::request_kind::transaction);
    auto& ack = request.acks.emplace_back();
    ack.transaction_id = popped.messages.at(0).transaction_id;
    ack.partition = popped.id;
    ack.group = batch.group;
    ack.lease_id = to_string(batch.lease_id);
    if (!completes) {
      ack.status = domain::ack_status::retry;
      ack.delay_ms = 2000;
      return request;
    }
    auto& increment = request.kv.emplace_back();
    increment.kind = domain::kv_op_kind::incr;
    increment.ns = "commits";
    increment.key = popped.partition + "/" + batch.group;
    increment.delta.integer = 1;
    return request;
  }

  domain::transaction push_or_schedule(const std::string& queue,
                                       const std::string& id) {
    auto item = message(queue, "acme", id);
    auto request = call(domain::request_kind::transaction);
    if (below(3) != 0) {
      request.pushes.push_back(std::move(item));
      return request;
    }
    auto& timer = request.timers.emplace_back();
    timer.queue = queue;
    timer.timer_key = domain::job_partition(item.partition, id);
    timer.partition = item.partition;
    timer.txn = id;
    timer.message_id = item.message_id;
    timer.payload = item.payload;
    timer.delay_us = static_cast<int64_t>(below(30'000));
    return request;
  }

  /// Some races need microseconds, and others a few commits.
  world::sleeping jitter() { return pause(int64_t{100} << below(10)); }

  client work(std::string queue, std::string_view group) {
    client_scope scope{*this};
    co_await jitter();
    auto popped = co_await in_.ask(new_pop(queue, group));
    const auto* batch = popped.as<domain::pop_reply>();
    if (!batch || batch->partitions.empty())
      co_return;
    const bool completes = below(4) != 0;
    co_await jitter();
    co_await in_.ask(step_for(*batch, completes));
    domain::retry_jobs retry{
      options_.tenant, queue, {}, {batch->partitions[0].partition},
      below(2) == 0,   {}};
    if (!completes)
      co_await in_.ask(retry);
  }

  client cancel(std::string queue, job& target) {
    client_scope scope{*this};
    target.cancel_sent = true;
    co_await jitter();
    domain::cancel_job request{in_.fresh_uuid(), options_.tenant, queue,
                               target.name};
    auto response = co_await in_.ask(request);
    const auto* reply = response.as<domain::job_reply>();
    if (!reply)
      co_return;
    target.cancellation = *reply;
    if (reply->job ? !is_finished(reply->job->status) : !reply->changed)
      in_.complain("the cancellation missed " + target.name);
  }

  // Queues are short-lived, so that many pops are the first of their group.
  client produce() {
    client_scope scope{*this};
    while (more()) {
      domain::configure_queue creation;
      creation.tenant = options_.tenant;
      creation.queue = fresh_name("cancels");
      creation.options = {{"unordered", false, 1, {}},
                          {"retentionEnabled", false, 0, {}},
                          {"deliveryLimit", false, 0, {}}};
      co_await pause(second);
      auto created = co_await in_.ask(creation);
      if (!created.as<domain::configure_reply>())
        continue;
      queues_.push_back(creation.queue);
      for (int n = 0; n < 3 && more(); ++n) {
        const auto id = fresh_name("j");
        auto pushed = co_await in_.ask(push_or_schedule(creation.queue, id));
        if (pushed.end() == fate::done)
          race(creation.queue, domain::job_partition("acme", id));
        co_await pause(second / 2);
      }
    }
  }

  void race(const std::string& queue, std::string name) {
    auto& pushed = jobs_.emplace_back(job{std::move(name)});
    if (below(4) != 0)
      cancel(queue, pushed);
    for (const auto group : groups)
      if (below(3) != 0 && more())
        work(queue, group);
  }

  void drain(const std::string& queue, std::string_view group) {
    for (int n = 0; n < 10; ++n) {
      const auto popped = in_.insist(new_pop(queue, group));
      const auto* batch = std::get_if<domain::pop_reply>(&popped);
      if (!batch || batch->partitions.empty())
        return;
      in_.insist(step_for(*batch, true));
    }
  }

  std::vector<std::string> queues_;
  std::deque<job> jobs_; // whose push was confirmed
};

} // namespace

std::unique_ptr<workload> cancellations(world& in,
                                        const workload_options& options) {
  return std::make_unique<cancellations_workload>(in, options);
}

} // namespace queen::sim
