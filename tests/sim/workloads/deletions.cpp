// A queue is deleted while its timers fire or are declared again, its dead
// letters are replayed or purged, and its consumer groups are changed.

#include "tests/sim/workloads/bursts.hpp"

namespace queen::sim {

namespace {

class deletions_workload : public burst_workload {
  static constexpr const char* queue = "doomed";
  static constexpr uint32_t round_us = 100'000;

public:
  using burst_workload::burst_workload;

private:
  // Leaves timers that are due during the burst, and dead letters.
  int64_t begin_round() override {
    send(timer_request());
    send(timer_request());
    send(push_to(queue, any_name("p", 2)));
    send(pop_from(queue, any_group()), round_us / 4);
    if (below(3) == 0)
      send(pause_request(), round_us / 2);
    return round_us;
  }

  domain::command next_request() override {
    switch (below(10)) {
    case 0:
      return domain::delete_queue{options_.tenant, queue, {}};
    case 1: {
      auto replay = for_queue<domain::replay_dead_letters>();
      replay.to = never;
      return replay;
    }
    case 2:
      return for_queue<domain::remove_dead_letters>();
    case 3: {
      auto move = rewind(queue, any_group());
      if (below(2))
        move.to = domain::group_target::nowhere;
      return move;
    }
    case 4:
      return pause_request();
    case 5:
      return push_to(queue, any_name("p", 2));
    case 6:
    case 7: {
      auto pop = pop_from(queue, any_group());
      pop.wait = below(2) == 0;
      return pop;
    }
    default:
      return timer_request();
    }
  }

  void on_reply(const domain::command&, const domain::reply& reply) override {
    if (const auto* batch = domain::pop_reply_of(reply);
        batch && !batch->partitions.empty())
      send(ack_of(*batch, domain::ack_status::dlq));
  }

  std::string any_group() {
    return below(3) ? any_name("g", 2) : std::string{domain::queue_mode_group};
  }

  template <class Command>
  Command for_queue() const {
    Command out;
    out.tenant = options_.tenant;
    out.queue = queue;
    return out;
  }

  domain::pause_group pause_request() {
    auto out = for_queue<domain::pause_group>();
    out.group = any_group();
    out.paused = below(3) != 0;
    return out;
  }

  domain::transaction timer_request() {
    auto out = call(domain::request_kind::timers);
    auto& timer = out.timers.emplace_back();
    timer.queue = queue;
    timer.timer_key = any_name("t", 3);
    timer.delay_us = round_us + between(0, 3000);
    timer.message_id = in_.fresh_uuid();
    timer.payload = domain::slice::own(fresh_name(""));
    timer.ensure = below(3) != 0;
    if (timer.timer_key == "t0") {
      timer.recurs.emplace().every_us = second;
      timer.recurs->count = 2;
    }
    return out;
  }
};

} // namespace

std::unique_ptr<workload> deletions(world& cluster,
                                    const workload_options& options) {
  return std::make_unique<deletions_workload>(cluster, options);
}

} // namespace queen::sim
