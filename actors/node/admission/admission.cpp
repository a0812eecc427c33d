#include "actors/node/admission/admission.hpp"
#include "actors/domain/operations.hpp"

#include <algorithm>

namespace queen::actors {

using state = admission::pending_request::state;

admission::admission(admission_limits limits, delegate& output,
                     std::shared_ptr<memory_budget> budget,
                     std::shared_ptr<workload_monitor> workloads)
  : limits_(limits), delegate_(output),
    budget_(budget ? std::move(budget)
                   : std::make_shared<memory_budget>(limits.bytes_max)),
    workloads_(workloads ? std::move(workloads)
                         : std::make_shared<workload_monitor>()) {}

uint64_t admission::admit(std::unique_ptr<pending_request> request) {
  auto id = ++last_id_;
  auto& added = *request;
  auto wait_ms = domain::max_wait_ms(*added.command);
  added.may_wait = wait_ms > 0;
  if (added.may_wait && draining_) {
    delegate_.reject(added,
                     {errc::shutting_down, "this node is shutting down"});
    return id;
  }
  // A request whose body arrived slowly already holds memory, so it skips the
  // queue.
  bool enters =
    added.bytes == 0 || held_.empty() || added.reservation.bytes() > 0;
  enters = enters && reserve_memory(added);
  added.deadline_us = now_us_ + (enters ? timeout_for(added) : limits_.hold_us);
  next_deadline_us_ = std::min(next_deadline_us_, added.deadline_us);
  waiting_ += added.may_wait;
  requests_.emplace(id, std::move(request));
  if (enters) {
    start(id, added);
  } else {
    held_.insert(id);
    ++held_total_;
  }
  return id;
}

int64_t admission::timeout_for(const pending_request& request) const {
  return (request.timeout_us != 0 ? request.timeout_us : limits_.timeout_us) +
         domain::max_wait_ms(*request.command) * 1000ll;
}

// A request without a body needs memory only for its response. One that needs
// most of the budget or more is charged just over half of it: it excludes
// others of its size, while small requests such as acks keep flowing.
bool admission::reserve_memory(pending_request& request) {
  if (request.bytes == 0)
    return !budget_->responses_exhausted();
  const auto charge =
    std::min(request.bytes + request.working_bytes, limits_.bytes_max / 2 + 1);
  return memory_budget::reserve_request(budget_, request.reservation,
                                        std::max(request.bytes, charge));
}

fair_scheduler& admission::scheduler_of(uint32_t group) {
  return schedulers_.try_emplace(group, limits_.delay_max_us, *workloads_)
    .first->second;
}

void admission::start(uint64_t id, pending_request& request) {
  if (!limits_.fair)
    return submit(id, request, {});
  auto& scheduler = scheduler_of(request.group);
  scheduler.set_has_leader(delegate_.has_leader(request.group));
  const auto decision =
    scheduler.offer({id, profile_of(*request.command, request.bytes),
                     request.client, delegate_.steady_us()});
  if (const auto* permit = std::get_if<fair_scheduler::permit>(&decision)) {
    submit(id, request, *permit);
  } else if (std::holds_alternative<fair_scheduler::queued>(decision)) {
    request.stage = state::queued;
    start_queued(request.group);
  } else {
    delegate_.reject(*take(requests_.find(id)),
                     {errc::overloaded,
                      "requests wait longer than QUEEN_ADMIT_DELAY_MS; retry "
                      "later, or send fewer at once"});
  }
}

void admission::submit(uint64_t id, pending_request& request,
                       fair_scheduler::permit permit) {
  request.stage = state::submitted;
  request.permit = permit;
  delegate_.send_to_core(id, request);
}

void admission::start_queued(uint32_t group) {
  auto& scheduler = scheduler_of(group);
  if (!scheduler.has_queued())
    return;
  scheduler.set_has_leader(delegate_.has_leader(group));
  const auto now_us = delegate_.steady_us();
  while (const auto next = scheduler.next(now_us))
    submit(next->first, *requests_.at(next->first), next->second);
}

void admission::release_permit(pending_request& request) {
  if (request.permit.cost == 0)
    return;
  scheduler_of(request.group).release(request.permit, delegate_.steady_us());
  start_queued(request.group);
}

void admission::on_reply_deferred(uint64_t id) {
  if (auto position = requests_.find(id); position != requests_.end())
    release_permit(*position->second);
}

void admission::start_held() {
  while (!held_.empty()) {
    auto id = *held_.begin();
    auto& next = *requests_.at(id);
    if (!reserve_memory(next))
      return;
    held_.erase(held_.begin());
    next.deadline_us = now_us_ + timeout_for(next);
    start(id, next);
  }
}

std::unique_ptr<admission::pending_request>
admission::take(request_map::iterator position) {
  auto out = std::move(position->second);
  requests_.erase(position);
  waiting_ -= out->may_wait;
  out->reservation.release();
  return out;
}

std::unique_ptr<admission::pending_request> admission::complete(uint64_t id) {
  auto position = requests_.find(id);
  if (position == requests_.end())
    return nullptr;
  auto out = take(position);
  release_permit(*out);
  start_held();
  return out;
}

const admission::pending_request* admission::awaited(uint64_t id) const {
  auto position = requests_.find(id);
  return position != requests_.end() &&
             position->second->stage == state::submitted
           ? position->second.get()
           : nullptr;
}

void admission::abandon(request_map::iterator position, const error* reason) {
  auto& request = *position->second;
  if (request.stage == state::abandoned)
    return;
  if (request.stage != state::submitted) {
    if (request.stage == state::queued)
      scheduler_of(request.group).withdraw(position->first);
    held_.erase(position->first);
    auto done = take(position); // never submitted to the broker core
    if (reason)
      delegate_.reject(*done, *reason);
    return;
  }
  request.stage = state::abandoned;
  cancel(request);
  if (reason)
    delegate_.reject(request, *reason);
}

void admission::on_disconnect(uint64_t id) {
  if (auto position = requests_.find(id); position != requests_.end())
    abandon(position, nullptr);
  start_held(); // the request may have blocked others
}

void admission::on_undelivered(std::shared_ptr<const domain::command> command,
                               uint32_t group) {
  pending_request finished;
  finished.command = std::move(command);
  finished.group = group;
  cancel(finished);
}

// The cancellation is tracked as a request without a client.
void admission::cancel(const pending_request& request) {
  auto done = ++last_id_;
  auto cancellation = std::make_unique<pending_request>();
  cancellation->stage = state::abandoned;
  requests_.emplace(done, std::move(cancellation));
  delegate_.cancel(request, done);
}

// A change of a whole queue takes time in proportion to its partitions, and it
// continues after a timeout anyway, so its client may as well get the result.
bool admission::extend_deadline(pending_request& request) {
  constexpr uint8_t extensions_max = 19;
  if (request.stage != state::submitted)
    return false;
  auto* seek = std::get_if<domain::move_group>(request.command.get());
  auto* retry = std::get_if<domain::retry_jobs>(request.command.get());
  const bool whole_queue = (seek && !seek->partition) || (retry && retry->all);
  if (!whole_queue || request.extensions == extensions_max ||
      !delegate_.has_leader(request.group))
    return false;
  ++request.extensions;
  request.deadline_us = now_us_ + timeout_for(request);
  return true;
}

void admission::tick(int64_t now_us) {
  now_us_ = now_us;
  for (const auto& [group, scheduler] : schedulers_)
    start_queued(group);
  start_held();
  if (now_us < next_deadline_us_)
    return;
  next_deadline_us_ = INT64_MAX;
  std::vector<uint64_t> expired;
  for (auto& [id, request] : requests_)
    if (request->stage == state::abandoned)
      continue;
    else if (request->deadline_us <= now_us && !extend_deadline(*request))
      expired.push_back(id);
    else
      next_deadline_us_ = std::min(next_deadline_us_, request->deadline_us);
  std::sort(expired.begin(), expired.end());
  for (auto id : expired) {
    auto at = requests_.find(id);
    auto& request = *at->second;
    error reason{errc::overloaded,
                 "the memory budget for requests is exhausted; retry later"};
    if (request.stage == state::submitted &&
        delegate_.has_leader(request.group))
      reason = {errc::timeout, "the outcome was not known before "
                               "QUEEN_STMT_TIMEOUT_MS"};
    else if (request.stage == state::submitted)
      reason = {errc::no_leader, "the tenant's raft group has no leader"};
    else if (request.stage == state::queued)
      reason.detail =
        "the request did not start within QUEEN_STMT_TIMEOUT_MS; retry later";
    abandon(at, &reason);
  }
  start_held();
}

void admission::drain() {
  draining_ = true;
  std::vector<uint64_t> waiting;
  for (auto& [id, request] : requests_)
    if (request->may_wait)
      waiting.push_back(id);
  std::sort(waiting.begin(), waiting.end());
  error reason{errc::shutting_down, "this node is shutting down"};
  for (auto id : waiting)
    abandon(requests_.find(id), &reason);
}

} // namespace queen::actors
