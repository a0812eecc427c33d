#include "tests/sim/idle.hpp"

#include "tests/sim/world.hpp"

namespace queen::sim {

namespace {

constexpr int pops = 20;
constexpr uint32_t idle_poll_ms = 10'000;
constexpr int64_t settled_us = 2 * second, watched_us = 5 * second;
// Per node and second: heartbeats and periodic checks.
constexpr uint64_t activations_max = 300;

client pop_empty_queue(world& cluster, int number) {
  domain::pop request;
  request.request_id = cluster.fresh_uuid();
  request.tenant = domain::default_tenant();
  request.queue = "nothing." + std::to_string(number);
  request.wait = true;
  request.timeout_ms = idle_poll_ms;
  co_await cluster.ask(std::move(request));
}

uint64_t turns_per_second(world& cluster) {
  for (int n = 0; n < pops; ++n)
    pop_empty_queue(cluster, n);
  cluster.run_until(cluster.now_us() + settled_us);
  auto before = cluster.turns();
  cluster.run_until(cluster.now_us() + watched_us);
  return (cluster.turns() - before) / cluster.nodes() /
         static_cast<uint64_t>(watched_us / second);
}

void let_pops_end(world& cluster) {
  cluster.run_until(cluster.now_us() + int64_t{idle_poll_ms} * 1000);
}

} // namespace

complaints check_idle(world& cluster) {
  const auto terms = cluster.terms();
  auto per_second = turns_per_second(cluster);
  // Leadership returns to the preferred node after a minute. That node is not
  // idle until it has tallied the queues.
  if (cluster.terms() != terms && cluster.elections_in_calm().empty()) {
    let_pops_end(cluster);
    per_second = turns_per_second(cluster);
  }
  let_pops_end(cluster);
  if (per_second <= activations_max)
    return {};
  return {"a node takes " + std::to_string(per_second) +
          " turns a second while " + std::to_string(pops) +
          " pops wait at empty queues"};
}

} // namespace queen::sim
