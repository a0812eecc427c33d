#include "actors/consumer_group/open_pop.hpp"

#include "actors/partition/response_messages.hpp"

#include <algorithm>
#include <bit>

namespace queen::actors {

namespace {

// Every job is a partition of its own. 0: the pop's own limit applies.
uint32_t job_partitions_max(const serve_pop& pop) {
  return pop.queue_is_unordered && pop.command->autopilot
           ? std::clamp<uint32_t>(pop.command->batch, 1,
                                  domain::pop_partitions_max)
           : 0;
}

} // namespace

pop_limits limits_of(const serve_pop& pop, uint64_t reply_bytes_max) {
  const auto& command = *pop.command;
  pop_limits limits;
  limits.batch = std::clamp<uint32_t>(command.batch, 1, response_messages_max);
  limits.partitions = std::max<uint32_t>(1, command.partitions);
  if (const auto jobs = job_partitions_max(pop); jobs != 0)
    limits.partitions = jobs;
  limits.bytes = reply_bytes_max;
  if (command.per_partition != 0)
    limits.per_partition = command.per_partition;
  limits.wait = command.wait && !pop.label_group;
  limits.leases = !command.auto_ack;
  limits.deadline = pop.deadline;
  limits.name = command.partition;
  return limits;
}

void open_pop::begin_round(std::span<const group_action> actions,
                           route_claim& route) {
  ENSURE(round_.is_complete());
  const auto& first = std::get<start_claim>(actions.front());
  for (const auto& action : actions) {
    const auto* next = std::get_if<start_claim>(&action);
    if (!next || next->ticket != first.ticket)
      break;
    route.targets.push_back({next->partition, next->is_last_batch});
    round_.expect(next->partition);
  }
  grants_.reserve(std::bit_ceil(grants_.size() + route.targets.size()));
  auto& terms = route.request;
  if (route.targets.size() > 1)
    terms.round_bytes = std::make_shared<std::atomic<uint64_t>>(0);
  // One pop has one lease id, whatever it claims.
  if (!command().auto_ack)
    terms.lease_id = command().request_id;
  terms.batch = first.batch;
  terms.bytes = first.bytes;
  terms.lease_seconds = command().lease_seconds;
  terms.auto_ack = command().auto_ack;
  terms.worker = command().worker;
  terms.joins_others = !grants_.empty();
}

void open_pop::take_batches(domain::pop_reply& reply) {
  if (!command().auto_ack)
    reply.lease_id = command().request_id;
  reply.partitions_max = job_partitions_max(request_);
  reply.partitions.reserve(grants_.size());
  for (auto& granted : grants_)
    reply.partitions.push_back(std::move(granted.batch()));
}

} // namespace queen::actors
