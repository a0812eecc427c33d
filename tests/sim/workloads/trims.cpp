// Retention reaches old messages at the moment at which groups subscribe, seek,
// claim and fetch them, and an operator turns it off. Each round has a queue of
// its own, whose rows are old enough to be erased.

#include "tests/sim/workloads/bursts.hpp"

namespace queen::sim {

namespace {

class trims_workload : public burst_workload {
  static constexpr uint32_t queues = 24;
  static constexpr int64_t rows_kept_us = 900 * second;

public:
  using burst_workload::burst_workload;

  void prepare() override {
    for (round_ = 0; round_ < queues; ++round_) {
      in_.insist(configuration(queue(), {{"unordered", between(0, 1)},
                                         {"retentionEnabled", 0},
                                         {"dedupWindowSeconds", 1},
                                         {"idlePartitionSeconds", 1}}));
      for (const auto* partition : {"p0", "p0", "p1"})
        send(push_to(queue(), partition));
      until_done();
      auto pop = pop_from(queue(), "first");
      pop.auto_ack = true;
      pop.batch = pop.partitions = 8;
      send(pop);
      until_done();
    }
    in_.skip_time(rows_kept_us);
  }

private:
  std::string queue() const {
    return "old" + std::to_string(round_ % queues) + ".q";
  }

  int64_t begin_round() override {
    ++round_;
    for (int n = 0; n < 6; ++n) // so that the queues last for the whole run
      more();
    const auto delay_us = until_janitor_step();
    const auto* age =
      below(3) ? "completedRetentionSeconds" : "retentionSeconds";
    send(configuration(queue(), {{"retentionEnabled", 1}, {age, 5}}));
    if (below(2)) // outlives the trim
      send(push_to(queue(), "p0"));
    // One kind of conflict would otherwise protect the messages from another.
    first_kind_ = below(8);
    return delay_us;
  }

  domain::command next_request() override {
    switch ((first_kind_ + below(2)) % 8) {
    case 0:
      return configuration(queue(), {{"retentionEnabled", 0}});
    case 1:
      return rewind(queue(), below(2) ? "first" : "late");
    case 2:
      return waiting_pop("first");
    case 3:
      return waiting_pop("late");
    case 4: {
      auto pop = waiting_pop("labelled");
      pop.name_space = queue().substr(0, queue().find('.'));
      pop.queue.reset();
      return pop;
    }
    case 5:
      return push_to(queue(), "p0");
    case 6:
      return domain::fetch{options_.tenant, {{queue(), "p0", below(2)}}};
    default:
      return waiting_pop(std::string{domain::queue_mode_group});
    }
  }

  domain::pop waiting_pop(const std::string& group) {
    auto pop = pop_from(queue(), group);
    pop.wait = true;
    pop.batch = between(1, 2);
    return pop;
  }

  void on_reply(const domain::command&, const domain::reply& reply) override {
    if (const auto* batch = domain::pop_reply_of(reply);
        batch && !batch->lease_id.nil())
      send(ack_of(*batch, below(2) ? domain::ack_status::dlq
                                   : domain::ack_status::completed));
  }

  uint32_t round_ = 0;
  uint64_t first_kind_ = 0;
};

} // namespace

std::unique_ptr<workload> trims(world& cluster,
                                const workload_options& options) {
  return std::make_unique<trims_workload>(cluster, options);
}

} // namespace queen::sim
