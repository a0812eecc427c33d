#include "actors/node/admission/request_cost.hpp"

#include <algorithm>

namespace queen::actors {

namespace {

// Only the proportions matter, because the window adapts to measured latency.
constexpr uint64_t request_cost = 30, message_cost = 2, participant_cost = 10;
constexpr uint64_t bytes_per_cost = 256;
constexpr uint64_t cost_max = 1'000'000;

// Queues share classes, so that a tenant cannot have a class for each request.
constexpr uint64_t push_classes = 1021;
constexpr uint64_t pop_class = push_classes, ack_class = push_classes + 1;

uint64_t transaction_cost(const domain::transaction& transaction) {
  uint64_t cost =
    request_cost +
    message_cost * (transaction.pushes.size() + transaction.acks.size()) +
    participant_cost * (transaction.kv.size() + transaction.timers.size());
  const std::string* previous = nullptr;
  for (const auto& push : transaction.pushes) {
    if (!previous || *previous != push.partition)
      cost += participant_cost;
    previous = &push.partition;
  }
  return cost;
}

uint64_t transaction_class(const domain::transaction& transaction) {
  if (!transaction.acks.empty())
    return ack_class;
  return transaction.pushes.empty()
           ? 0
           : domain::id_hash(transaction.pushes.front().queue) % push_classes;
}

request_profile make_profile(const domain::uuid& tenant, uint64_t cost,
                             uint64_t queue_class) {
  request_profile out;
  out.cost = static_cast<uint32_t>(std::min(cost, cost_max));
  out.tenant = domain::id_hash(std::string_view{
    reinterpret_cast<const char*>(tenant.bytes.data()), tenant.bytes.size()});
  out.queue_class = out.tenant + queue_class;
  out.workload = out.tenant + std::min(queue_class, pop_class);
  out.may_shed = queue_class != ack_class;
  return out;
}

} // namespace

request_profile profile_of(const domain::command& command, uint64_t bytes) {
  uint64_t cost = bytes / bytes_per_cost;
  if (const auto* transaction = std::get_if<domain::transaction>(&command))
    return make_profile(transaction->tenant,
                        cost + transaction_cost(*transaction),
                        transaction_class(*transaction));
  if (const auto* steps = std::get_if<domain::commit_steps>(&command)) {
    uint64_t queue_class = steps->steps.empty() ? pop_class : 0;
    for (const auto& step : steps->steps) {
      cost += transaction_cost(step.body);
      queue_class = std::max(queue_class, transaction_class(step.body));
    }
    return make_profile(steps->tenant, cost + request_cost, queue_class);
  }
  if (const auto* pop = std::get_if<domain::pop>(&command); pop && !pop->wait)
    return make_profile(pop->tenant, request_cost, pop_class);
  return {};
}

} // namespace queen::actors
