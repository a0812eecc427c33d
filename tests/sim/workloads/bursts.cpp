#include "tests/sim/workloads/bursts.hpp"

namespace queen::sim {

namespace {

constexpr uint32_t burst_us = 3000; // a few commits

} // namespace

void burst_workload::start() {
  if (!std::exchange(follows_log_, true))
    in_.follow_log(
      in_.group_of(domain::list_queues{options_.tenant}),
      [this](const domain::log_entry& entry) {
        for (const auto& effect : entry.effects)
          if (std::holds_alternative<domain::trim_partition>(effect) ||
              std::holds_alternative<domain::end_rows>(effect))
            janitor_entry_at_ = in_.now_us();
      });
  run_rounds();
}

client burst_workload::run_rounds() {
  client_scope scope{*this};
  while (more()) {
    co_await in_.sleep(begin_round());
    const auto earliest_us = below(2) ? 0 : burst_us - 100;
    for (auto count = between(2, 12); count > 0 && more(); --count) {
      const auto delay_us = between(earliest_us, burst_us);
      send(next_request(), delay_us);
    }
    co_await in_.sleep(10 * burst_us);
  }
}

client burst_workload::send(domain::command command, int64_t delay_us) {
  client_scope scope{*this};
  co_await in_.sleep(delay_us);
  auto copy = command;
  const auto response = co_await in_.ask(std::move(copy));
  on_end(command);
  if (response.reply)
    on_reply(command, *response.reply);
}

// The janitor takes a step every second, a commit before its entry applies.
int64_t burst_workload::until_janitor_step() const {
  const auto delay_us =
    second - (in_.now_us() - janitor_entry_at_) % second - burst_us;
  return delay_us < second / 10 ? delay_us + second : delay_us;
}

domain::configure_queue
burst_workload::configuration(const std::string& queue,
                              const option_values& values) const {
  domain::configure_queue out;
  out.tenant = options_.tenant;
  out.queue = queue;
  for (const auto& [name, value] : values)
    out.options.push_back({name, false, value, {}});
  return out;
}

domain::transaction burst_workload::push_to(const std::string& queue,
                                            const std::string& partition) {
  auto out = call(domain::request_kind::transaction);
  out.pushes.push_back(
    message(queue, partition, below(2) ? fresh_name("m") : "", "1"));
  return out;
}

domain::pop burst_workload::pop_from(const std::string& queue,
                                     const std::string& group) {
  domain::pop out;
  out.request_id = in_.fresh_uuid();
  out.tenant = options_.tenant;
  out.queue = queue;
  out.group = group;
  out.mode = domain::subscription_mode::all;
  out.batch = between(1, 8);
  out.partitions = between(1, 8);
  out.lease_seconds = 2;
  out.timeout_ms = 2000;
  return out;
}

domain::transaction burst_workload::ack_of(const domain::pop_reply& batch,
                                           domain::ack_status status) {
  auto out = call(domain::request_kind::transaction);
  for (const auto& popped : batch.partitions) {
    auto& ack = out.acks.emplace_back();
    ack.transaction_id = popped.messages.back().transaction_id;
    ack.partition = popped.id;
    ack.group = batch.group;
    ack.lease_id = to_string(batch.lease_id);
    ack.status = status;
    ack.through = has_exact_acks();
  }
  return out;
}

domain::move_group burst_workload::rewind(const std::string& queue,
                                          const std::string& group) const {
  domain::move_group out;
  out.tenant = options_.tenant;
  out.queue = queue;
  out.group = group;
  out.to = domain::group_target::time;
  return out;
}

} // namespace queen::sim
