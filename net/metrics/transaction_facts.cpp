#include "net/metrics/transaction_facts.hpp"

#include <algorithm>

namespace queen::net {

namespace {

constexpr size_t worker_error_bytes_max = 256;

/// Whether this request committed the transaction. A resent request gets the
/// stored reply of the first one, which has already been counted.
bool newly_committed(const domain::transaction& command,
                     const domain::transaction_reply& reply) {
  return reply.reason == domain::abort_reason::none && !command.explain &&
         (reply.first_request_id.nil() ||
          reply.first_request_id == command.request_id);
}

/// False for a transaction that only reads keys or locks.
bool has_writes(const domain::transaction& command) {
  using kind = domain::kv_op_kind;
  auto writes = [](const domain::kv_op& op) {
    return op.lock ? op.lock->kind != domain::lock_kind::get
                   : op.kind != kind::get && op.kind != kind::get_many &&
                       op.kind != kind::get_prefix && op.kind != kind::check;
  };
  return !command.acks.empty() || !command.pushes.empty() ||
         !command.timers.empty() ||
         std::any_of(command.kv.begin(), command.kv.end(), writes);
}

bool push_was_stored(const domain::transaction_reply& reply, size_t index) {
  if (reply.counts)
    return index < reply.counts->pushed;
  return index >= reply.pushes.size() || !reply.pushes[index].duplicate;
}

/// Whether a client fired the timer, which pushed its message.
bool timer_was_fired(const domain::transaction_reply& reply, size_t index) {
  return index < reply.timers.size() &&
         reply.timers[index].status == domain::timer_status::fired;
}

struct ack_effect {
  bool applied = false;
  uint64_t also_completed = 0, dead_letters = 0;
  bool is_repeat = false;
};

ack_effect effect_of_ack(const domain::transaction_reply& reply, size_t index) {
  if (reply.counts)
    return index == 0 ? ack_effect{true, reply.counts->also_completed,
                                   reply.counts->dead_lettered}
                      : ack_effect{true};
  if (index >= reply.acks.size())
    return {};
  auto& ack = reply.acks[index];
  return {ack.success, ack.also_completed, uint64_t{ack.dlq}, ack.noop};
}

template <class Runs>
auto& run_of_queue(Runs& runs, const std::string& queue) {
  if (runs.empty() || runs.back().queue != queue)
    runs.emplace_back().queue = queue;
  return runs.back();
}

ack_run& run_of_ack(transaction_facts& facts, const domain::ack_item& ack) {
  auto& runs = facts.acks;
  if (runs.empty() || runs.back().partition != ack.partition ||
      runs.back().group != ack.group) {
    auto& run = runs.emplace_back();
    run.partition = ack.partition;
    run.group = ack.group;
    if (ack.lease_id)
      run.lease = domain::parse_uuid(*ack.lease_id);
  }
  return runs.back();
}

} // namespace

std::optional<transaction_facts>
facts_of(const domain::transaction& command,
         const domain::transaction_reply& reply) {
  std::optional<transaction_facts> out;
  if (!newly_committed(command, reply))
    return out;
  auto& facts = out.emplace();
  facts.tenant = command.tenant;
  facts.is_transaction = command.kind == domain::request_kind::transaction;
  facts.has_writes = has_writes(command);
  for (size_t i = 0; i < command.pushes.size(); ++i)
    run_of_queue(facts.pushes, command.pushes[i].queue).stored +=
      push_was_stored(reply, i);
  for (size_t i = 0; i < command.timers.size(); ++i) {
    const auto& timer = command.timers[i];
    if (timer_was_fired(reply, i))
      ++run_of_queue(facts.timers, timer.queue).fired;
    else if (!timer.fire && timer.kind != domain::timer_op_kind::cancel)
      ++run_of_queue(facts.timers, timer.queue).scheduled;
  }
  for (size_t i = 0; i < command.acks.size(); ++i) {
    const auto& ack = command.acks[i];
    auto& run = run_of_ack(facts, ack);
    const auto effect = effect_of_ack(reply, i);
    if (!effect.applied)
      continue;
    const bool completed = ack.status == domain::ack_status::completed;
    run.acked += effect.also_completed + (completed && !effect.is_repeat);
    run.failed += !completed;
    run.dead_letters += effect.dead_letters;
    if (!completed &&
        (!ack.error.empty() || ack.status != domain::ack_status::retry))
      run.last_error = ack.error.substr(0, worker_error_bytes_max);
    run.released |= i < reply.acks.size() && reply.acks[i].lease_released;
  }
  return out;
}

} // namespace queen::net
