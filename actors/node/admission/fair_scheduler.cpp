#include "actors/node/admission/fair_scheduler.hpp"

namespace queen::actors {

namespace {

// The queueing delay inside the actors. A workload that has the node to itself
// gets a larger window, and with it larger batches.
constexpr int64_t shared_slack_us = 2'000, exclusive_slack_us = 50'000;
constexpr int64_t shared_for_us = 2'000'000, observe_interval_us = 100'000;

// A small request of a class without a backlog does not wait for a large one to
// leave the window.
constexpr uint32_t express_request_max = 256, express_total_max = 1024;

// Shedding keeps the delay around its limit, so one short wait does not end an
// overload.
constexpr int64_t overload_memory_us = 1'000'000;

} // namespace

void workload_monitor::observe(uint64_t workload, int64_t now_us) {
  const auto last = last_.load(std::memory_order_relaxed);
  // All io threads read these, so they are written rarely.
  if (last == workload ||
      is_shared(now_us + shared_for_us - observe_interval_us))
    return;
  last_.store(workload, std::memory_order_relaxed);
  if (last == 0)
    return;
  const auto previous_change_us =
    last_change_us_.exchange(now_us, std::memory_order_relaxed);
  if (previous_change_us > now_us - shared_for_us)
    shared_until_us_.store(now_us + shared_for_us, std::memory_order_relaxed);
}

fair_scheduler::decision
fair_scheduler::offer(const fair_queue::entry& request) {
  const auto& profile = request.profile;
  const auto now_us = request.arrival_us;
  if (profile.cost > 0)
    workloads_.observe(profile.workload, now_us);
  // A pipelined request must neither overtake its predecessor nor fail alone.
  if (queue_.empty() || !queue_.has_client(request.client)) {
    if (profile.cost == 0 || !has_leader_ ||
        (queue_.empty() && window_.has_capacity()))
      return start(profile.cost, now_us);
    const auto backlog_since_us = queue_.oldest_arrival_us(profile.queue_class);
    if (!backlog_since_us && profile.cost <= express_request_max &&
        express_cost_ + profile.cost <= express_total_max) {
      express_cost_ += profile.cost;
      return permit{profile.cost, true, now_us};
    }
    if (backlog_since_us && is_overloaded(now_us) && profile.may_shed &&
        now_us - *backlog_since_us > delay_max_us_)
      return shed{};
  }
  queue_.push(request);
  return queued{};
}

bool fair_scheduler::is_overloaded(int64_t now_us) {
  if (delay_max_us_ == 0 || queue_.clients() < shed_clients_min ||
      now_us - queue_.oldest_arrival_us() <= delay_max_us_)
    return false;
  if (!late_since_us_ || now_us - last_late_us_ > overload_memory_us)
    late_since_us_ = now_us;
  last_late_us_ = now_us;
  return now_us - *late_since_us_ >= shed_after_us;
}

fair_scheduler::permit fair_scheduler::start(uint32_t cost, int64_t now_us) {
  window_.start(cost);
  return {cost, false, now_us};
}

std::optional<std::pair<uint64_t, fair_scheduler::permit>>
fair_scheduler::next(int64_t now_us) {
  if (queue_.empty() || (has_leader_ && !window_.has_capacity() &&
                         queue_.front().profile.cost > 0))
    return std::nullopt;
  const auto request = queue_.pop();
  return std::pair{request.id, start(request.profile.cost, now_us)};
}

void fair_scheduler::release(permit& held, int64_t now_us) {
  if (held.express)
    express_cost_ -= held.cost;
  else if (held.cost > 0)
    window_.finish(held.cost, held.started_us, now_us,
                   workloads_.is_shared(now_us) ? shared_slack_us
                                                : exclusive_slack_us);
  held = {};
}

void fair_scheduler::set_has_leader(bool has_leader) {
  has_leader_ = has_leader;
  if (!has_leader)
    late_since_us_.reset();
}

} // namespace queen::actors
