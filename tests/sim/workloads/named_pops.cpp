// Workers give up a named pop and repeat it on any node. The first attempt may
// still be waiting, or have a lease that its node releases at any later time.

#include "actors/consumer_group/lease_release.hpp"
#include "tests/sim/workloads/bursts.hpp"

namespace queen::sim {

namespace {

class named_pops_workload : public burst_workload {
  static constexpr const char *queue = "named", *group = "workers";
  static constexpr uint32_t lease_seconds = 6;

public:
  using burst_workload::burst_workload;

private:
  struct lost_attempt {
    bool released_at_once = false;
    bool ended = false;
    domain::uuid lease = {};
  };

  int64_t begin_round() override {
    const int64_t delay_us = between(0, 200'000);
    work(delay_us);
    return delay_us;
  }
  domain::command next_request() override {
    return push_to(queue, any_name("p", 16));
  }

  std::optional<domain::time_us> cluster_time() const {
    return in_.cluster_time(in_.group_of(domain::list_queues{options_.tenant}));
  }
  bool no_expiry_since(std::optional<domain::time_us> start) const {
    const auto now = cluster_time();
    return start && now && *now - *start < lease_seconds * second / 2;
  }
  domain::command release_of(const domain::uuid& request_id) const {
    return *actors::make_lease_release(options_.tenant, request_id);
  }

  client lose(domain::pop pop, std::shared_ptr<lost_attempt> attempt) {
    const client_scope scope{*this};
    const auto response = co_await in_.ask(pop);
    if (const auto* batch = response.as<domain::pop_reply>())
      attempt->lease = batch->lease_id;
    if (attempt->released_at_once)
      send(release_of(pop.request_id));
    attempt->ended = true;
  }

  client work(int64_t delay_us) {
    const client_scope scope{*this};
    co_await in_.sleep(delay_us);
    const auto start = cluster_time();
    auto pop = pop_from(queue, group);
    pop.name = in_.fresh_uuid();
    pop.lease_seconds = lease_seconds;
    pop.wait = below(2) == 0;
    const auto first_id = pop.request_id;
    const auto first = std::make_shared<lost_attempt>();
    first->released_at_once = below(2) == 0;
    lose(pop, first);

    co_await in_.sleep(between(0, 8000));
    pop.request_id = in_.fresh_uuid();
    const auto repeat = co_await in_.ask(pop);
    while (!first->ended)
      co_await in_.sleep(10'000);
    const auto* batch = repeat.as<domain::pop_reply>();
    const auto lease = batch ? batch->lease_id : domain::uuid{};
    if (!first->released_at_once && !first->lease.nil() && !lease.nil() &&
        first->lease != lease && no_expiry_since(start))
      in_.complain("two attempts of one pop hold different leases");

    auto release = release_of(first_id);
    co_await in_.ask(std::move(release));
    if (lease.nil())
      co_return;
    auto ack = ack_of(*batch, domain::ack_status::completed);
    const auto acked = co_await in_.ask(std::move(ack));
    const auto* verdict = acked.as<domain::transaction_reply>();
    if (verdict && verdict->reason != domain::abort_reason::none &&
        no_expiry_since(start))
      in_.complain("a repeated pop has lost its lease: " + verdict->error);
  }
};

} // namespace

std::unique_ptr<workload> repeated_pops(world& cluster,
                                        const workload_options& options) {
  return std::make_unique<named_pops_workload>(cluster, options);
}

} // namespace queen::sim
