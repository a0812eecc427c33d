#include "tests/sim/run_queue.hpp"

#include "actors/replication/log_writer/log_writer_actor.hpp"
#include "actors/runtime/lane_actor.hpp"
#include "tests/sim/checkers/history.hpp"
#include "tests/sim/held_mutexes.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

constexpr size_t no_lane = SIZE_MAX;

size_t lane_of(const caf::resumable& actor) {
  const auto* bound = dynamic_cast<const actors::on_lane*>(&actor);
  return bound ? bound->lane() : no_lane;
}

caf::scheduled_actor* as_actor(caf::resumable& job) {
  const bool is_actor = job.subtype() == caf::resumable::scheduled_actor ||
                        job.subtype() == caf::resumable::io_actor;
  return is_actor ? static_cast<caf::scheduled_actor*>(&job) : nullptr;
}

bool is_about_to_sync(caf::resumable& job) {
  if (kind_of(job) != actor_kind::log_writer)
    return false;
  auto* next = as_actor(job)->mailbox().peek();
  return next && next->content().match_elements<actors::write_now>();
}

} // namespace

void run_queue::attach(caf::scheduler::test_coordinator& scheduler,
                       std::shared_ptr<actors::lane_tables> lanes) {
  scheduler_ = &scheduler;
  system_ = &scheduler.system();
  lanes_ = std::move(lanes);
}

void run_queue::release_all() {
  wake(never);
  make_ready(behind_disk_);
  waited_.clear();
}

void run_queue::make_ready(std::vector<caf::resumable*>& blocked) {
  for (auto* actor : std::exchange(blocked, {}))
    scheduler_->jobs.push_back(actor);
}

// -- turns --------------------------------------------------------------------

caf::resumable* run_queue::take(size_t position, int64_t now_us) {
  auto& jobs = scheduler_->jobs;
  auto chosen = jobs.begin() + static_cast<long>(position);
  const auto priority = [this](caf::resumable* job) {
    const auto* actor = as_actor(*job);
    return policy_.priority_of(actor ? actor->id() : 0);
  };
  if (policy_.uses_priorities())
    chosen = std::max_element(jobs.begin(), jobs.end(), [&](auto* a, auto* b) {
      return priority(a) < priority(b);
    });
  auto* job = *chosen;
  jobs.erase(chosen);
  if (needs_suspended_thread(*job)) {
    behind_suspended_.push_back(job);
    return nullptr;
  }
  // Peeking moves messages inside the mailbox, and a trace peeks.
  if (auto* actor = as_actor(*job))
    actor->mailbox().peek();
  if (disk_stalled_ && is_about_to_sync(*job)) {
    behind_disk_.push_back(job);
    return nullptr;
  }
  if (waited_.erase(job) != 0)
    return job;
  const auto start = start_of_turn(*job, now_us);
  if (start == now_us)
    return job;
  waiting_.emplace(start, job);
  waited_.insert(job);
  return nullptr;
}

// A sync takes its time while the log writer's mailbox fills up.
int64_t run_queue::start_of_turn(caf::resumable& actor, int64_t now_us) {
  const auto below = [this](int64_t bound) {
    return static_cast<int64_t>(random_() % static_cast<uint64_t>(bound));
  };
  auto start = policy_.uses_priorities()
                 ? policy_.start_of_turn(lane_of(actor), now_us)
                 : now_us;
  if (is_about_to_sync(actor))
    start += sync_least_us_ + below(sync_most_us_ - sync_least_us_ + 1);
  if (held_back_ && held_back_->first == kind_of(actor))
    start += std::exchange(held_back_, std::nullopt)->second;
  while (crowd_one_in_ != 0 && below(crowd_one_in_) == 0)
    start += 1 + below(crowd_most_us_);
  return start;
}

void run_queue::run(caf::resumable& actor) {
  if (actor.resume(this, 1) == caf::resumable::resume_later)
    scheduler_->jobs.push_front(&actor);
  else
    caf::intrusive_ptr_release(&actor);
}

void run_queue::exec_later(caf::resumable* actor) {
  scheduler_->jobs.push_back(actor);
  on_send_();
}

// -- switches inside handlers -------------------------------------------------

void run_queue::maybe_suspend(const caf::resumable& running,
                              const std::function<void(int64_t)>& run_others) {
  const auto duration_us = policy_.suspension_us();
  if (duration_us == 0 || suspended_ || holds_mutex() ||
      std::uncaught_exceptions() != 0)
    return;
  suspended_ = &running;
  run_others(duration_us);
  suspended_ = nullptr;
  make_ready(behind_suspended_);
}

// Without direct dispatch, any two actors may run at the same time.
bool run_queue::needs_suspended_thread(const caf::resumable& actor) const {
  if (!suspended_ || !lanes_)
    return false;
  const auto busy = lane_of(*suspended_), wanted = lane_of(actor);
  return busy != no_lane && wanted != no_lane &&
         (busy == wanted || lanes_->single_threaded);
}

void run_queue::reassign_threads() {
  if (lanes_ && !suspended_)
    lanes_->single_threaded = random_() % 2 == 0;
}

// -- waits --------------------------------------------------------------------

int64_t run_queue::due() const {
  return waiting_.empty() ? never : waiting_.begin()->first;
}

void run_queue::wake(int64_t now_us) {
  while (!waiting_.empty() && due() <= now_us)
    scheduler_->jobs.push_front(waiting_.extract(waiting_.begin()).mapped());
}

void run_queue::set_modes(schedule_modes modes) {
  if (policy_.uses_priorities())
    wake(never);
  policy_.set_modes(modes);
}

void run_queue::sync_takes(int64_t least_us, int64_t most_us) {
  sync_least_us_ = least_us;
  sync_most_us_ = most_us;
}

void run_queue::stall_disk(bool stalled) {
  disk_stalled_ = stalled;
  make_ready(behind_disk_);
}

void run_queue::crowd(uint32_t one_in, int64_t most_us) {
  crowd_one_in_ = one_in;
  crowd_most_us_ = most_us;
}

} // namespace queen::sim
