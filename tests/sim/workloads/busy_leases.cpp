// Workers ask for their next batch while repeated transactions reserve the
// leases of all partitions with a backlog. Those transactions wait for the sync
// that the workers' steps hold back.

#include "tests/sim/workloads/bursts.hpp"

namespace queen::sim {

namespace {

class busy_leases_workload : public burst_workload {
  static constexpr const char *queue = "backlog", *group = "workers";

public:
  using burst_workload::burst_workload;

private:
  int64_t begin_round() override {
    for (uint32_t i = 0; i < partitions_; ++i)
      send(push_to(queue, "p" + std::to_string(i)));
    return between(0, 200'000);
  }

  domain::command next_request() override {
    auto work = push_to("results", any_name("p", 4));
    // A transaction waits until an earlier one with the same timer has applied.
    auto& timer = work.timers.emplace_back();
    timer.kind = domain::timer_op_kind::cancel;
    timer.queue = queue;
    timer.timer_key = "reminder";
    if (below(3) != 0) {
      for (const auto& [partition, ack] : last_acks_)
        work.acks.push_back(ack);
      return work;
    }
    domain::commit_steps steps;
    steps.tenant = options_.tenant;
    steps.steps.emplace_back().body = std::move(work);
    steps.next = pop_from(queue, group);
    steps.next->batch = 1;
    return steps;
  }

  void on_reply(const domain::command&, const domain::reply& reply) override {
    const auto* batch = domain::pop_reply_of(reply);
    if (!batch || batch->partitions.empty())
      return;
    auto work = ack_of(*batch, domain::ack_status::completed);
    for (auto ack : work.acks) {
      ack.lease_id.reset();
      last_acks_[ack.partition] = ack;
    }
    send(std::move(work));
  }

  const uint32_t partitions_ = between(2, 4);
  std::map<domain::partition_id, domain::ack_item> last_acks_;
};

} // namespace

std::unique_ptr<workload> busy_leases(world& cluster,
                                      const workload_options& options) {
  return std::make_unique<busy_leases_workload>(cluster, options);
}

} // namespace queen::sim
