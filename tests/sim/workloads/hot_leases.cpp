// Workers compete for a few partitions, whose leases are kept busy by steps,
// retries with short delays, seeks and late acks. Some pops always wait, so a
// partition that the consumer group forgets is noticed.

#include "tests/sim/workloads/bursts.hpp"
#include "tests/sim/workloads/overload_gauge.hpp"

namespace queen::sim {

namespace {

class hot_leases_workload : public burst_workload {
  static constexpr const char *queue = "hot", *group = "workers";
  // A group's seeks run in turn, with up to two commits per partition. A slow
  // schedule could not finish an unbounded number in time.
  static constexpr size_t open_seeks_max = 3;

public:
  using burst_workload::burst_workload;

  void prepare() override { in_.insist(new_retry_delay()); }

private:
  int64_t begin_round() override {
    return between(0, 200'000) + (load_.is_overloaded() ? second : 0);
  }

  domain::command next_request() override {
    switch (below(12)) {
    case 0:
      return new_retry_delay();
    case 1: {
      if (open_seeks_ >= open_seeks_max)
        return new_push();
      ++open_seeks_;
      auto seek = rewind(queue, group);
      seek.at = last_push_at_;
      // A slow schedule needs five seconds for one seek of a wide queue.
      if (below(2) || (is_wide_ && open_seeks_ > 1))
        seek.partition = any_name("p", partitions_);
      return seek;
    }
    case 2:
      return domain::fetch{options_.tenant,
                           {{queue, any_name("p", partitions_)}}};
    case 3:
    case 4:
    case 5:
      return new_pop(true);
    default:
      return new_push();
    }
  }

  domain::transaction new_push() {
    auto push = push_to(queue, any_name("p", partitions_));
    if (is_wide_ && below(4) == 0)
      for (uint32_t i = 0; i < partitions_; ++i)
        push.pushes.push_back(message(queue, "p" + std::to_string(i), "", "1"));
    return push;
  }

  domain::configure_queue new_retry_delay() {
    return configuration(queue, {{"retryDelay", between(1, 4)},
                                 {"retryBackoff", 1},
                                 {"retryLimit", 100}});
  }

  domain::pop new_pop(bool waits) {
    auto pop = pop_from(queue, group);
    pop.wait = waits;
    pop.per_partition = between(0, 2);
    if (below(2))
      pop.batch = pop.partitions = 64;
    return pop;
  }

  void on_end(const domain::command& request) override {
    if (std::holds_alternative<domain::move_group>(request))
      --open_seeks_;
  }

  void on_reply(const domain::command& request,
                const domain::reply& reply) override {
    const auto* batch = domain::pop_reply_of(reply);
    if (!batch || batch->partitions.empty())
      return;
    last_push_at_ = batch->partitions.front().messages.front().created_at;
    if (std::holds_alternative<domain::pop>(request) && !load_.is_overloaded())
      send(new_pop(true));
    const bool fails = below(3) == 0;
    if (fails)
      send(new_retry_delay(), between(0, 3000));
    domain::commit_steps steps;
    steps.tenant = options_.tenant;
    steps.steps.emplace_back().body =
      ack_of(*batch, fails ? domain::ack_status::failed
                           : domain::ack_status::completed);
    if (below(2) && !load_.is_overloaded())
      steps.next = new_pop(false);
    send(std::move(steps));
    if (below(3) == 0) {
      auto repeat = ack_of(*batch, domain::ack_status::completed);
      repeat.kind = domain::request_kind::ack;
      send(std::move(repeat), between(0, 1000));
    }
  }

  // With many partitions, one round of claims takes longer than a commit.
  const bool is_wide_ = below(8) == 0;
  const uint32_t partitions_ = is_wide_ ? 48 : between(2, 8);
  domain::time_us last_push_at_ = 0;
  overload_gauge load_{in_};
  size_t open_seeks_ = 0; // including those that are not sent yet
};

} // namespace

std::unique_ptr<workload> hot_leases(world& cluster,
                                     const workload_options& options) {
  return std::make_unique<hot_leases_workload>(cluster, options);
}

} // namespace queen::sim
