#include "actors/tenant_group/inflight_requests.hpp"

#include "actors/consumer_group/lease_release.hpp"
#include "actors/domain/operations.hpp"

#include <algorithm>
#include <utility>

namespace queen::actors {

namespace {

/// Whether another leader, or this one later, may still execute the request.
bool is_undecided(const domain::reply& reply) {
  auto failure = std::get_if<error>(&reply);
  return failure &&
         (failure->code == errc::no_leader || failure->code == errc::retry);
}

// A long poll does not start over with each leader.
std::shared_ptr<const domain::command>
with_remaining_wait(const std::shared_ptr<const domain::command>& command,
                    int64_t waited_us) {
  constexpr uint32_t wait_ms_min = 50; // enough to find what is there already
  const auto waited_ms = static_cast<uint32_t>(waited_us / 1000);
  const auto wait_ms = waited_ms == 0 ? 0 : domain::max_wait_ms(*command);
  if (wait_ms <= wait_ms_min)
    return command;
  return std::make_shared<const domain::command>(domain::with_wait_ms(
    *command, std::max(wait_ms_min, wait_ms - std::min(wait_ms, waited_ms))));
}

/// Whether cancelling the command matters: it may wait long or take a lease.
bool is_indexed(const domain::command& command) {
  return domain::can_wait(command) || domain::pop_of(command) != nullptr;
}

} // namespace

void inflight_requests::add(request added, int64_t now_us) {
  const std::lock_guard lock{mutex_};
  const auto id = ++last_id_;
  if (is_indexed(*added.command))
    ids_[added.command.get()] = id;
  entries_.emplace_hint(entries_.end(), id, entry{std::move(added), now_us});
  ++waiting_;
}

// Other commands finish soon, so they are among the newest. One that is not
// found merely runs to its end.
inflight_requests::entry_map::iterator
inflight_requests::find(const domain::command* command) {
  if (is_indexed(*command)) {
    auto id = ids_.find(command);
    return id == ids_.end() ? entries_.end() : entries_.find(id->second);
  }
  constexpr int searched_max = 256;
  auto position = entries_.end();
  for (int i = 0; i < searched_max && position != entries_.begin(); ++i)
    if ((--position)->second.pending.command.get() == command)
      return position;
  return entries_.end();
}

void inflight_requests::erase(entry_map::iterator position) {
  waiting_ -= position->second.is_ready() ? 1 : 0;
  if (!ids_.empty())
    ids_.erase(position->second.pending.command.get());
  entries_.erase(position);
}

std::vector<inflight_requests::attempt>
inflight_requests::send_waiting(raft::node_id leader, int64_t now_us) {
  constexpr auto range = attempt_number::counter_range;
  const std::lock_guard lock{mutex_};
  std::vector<attempt> attempts;
  attempts.reserve(waiting_);
  // Usually only the newest are waiting.
  for (auto i = entries_.rbegin(); waiting_ > 0 && i != entries_.rend(); ++i) {
    auto& [id, open] = *i;
    if (!open.is_ready())
      continue;
    open.assigned_to = leader;
    --waiting_;
    auto& command = open.pending.command;
    if (auto pop = open.cancelled ? as_leasing_pop(*command) : nullptr) {
      ids_.erase(command.get());
      command = make_lease_release(pop->tenant, pop->request_id);
    }
    attempts.push_back({id * range + open.attempts % range,
                        with_remaining_wait(command, now_us - open.since_us),
                        open.attempts > 0, open.pending.resend_id,
                        open.pending.call_attempt});
    ++open.attempts;
  }
  std::reverse(attempts.begin(), attempts.end());
  return attempts;
}

void inflight_requests::resume() {
  const std::lock_guard lock{mutex_};
  for (const auto id : std::exchange(paused_, {}))
    if (const auto position = entries_.find(id); position != entries_.end()) {
      position->second.paused = false;
      ++waiting_;
    }
}

void inflight_requests::recall_from(raft::node_id node) {
  const std::lock_guard lock{mutex_};
  for (auto& [id, open] : entries_)
    if (open.assigned_to == node) {
      open.assigned_to = 0;
      ++waiting_;
    }
}

void inflight_requests::on_leader_lost() {
  std::vector<domain::reply_to> clients;
  {
    const std::lock_guard lock{mutex_};
    for (auto next = entries_.begin(); next != entries_.end();) {
      const auto position = next++;
      auto& open = position->second;
      if (open.attempts == 0 || open.cancelled)
        continue;
      ++open.leaders_lost;
      if (open.leaders_lost == 2 &&
          domain::encode(*open.pending.command).size() > large_request_bytes) {
        clients.push_back(std::move(open.pending.client));
        erase(position);
      }
    }
  }
  for (auto& client : clients)
    client(error{errc::retry, "the leader changed twice during this large "
                              "request, so its outcome is unknown"});
}

void inflight_requests::reject_waiting(const error& reason,
                                       command_filter is_exempt) {
  std::vector<domain::reply_to> clients;
  {
    const std::lock_guard lock{mutex_};
    for (auto next = entries_.begin();
         waiting_ > 0 && next != entries_.end();) {
      auto position = next++;
      auto& open = position->second;
      if (!open.is_ready() || open.cancelled ||
          (is_exempt && is_exempt(*open.pending.command)))
        continue;
      clients.push_back(std::move(open.pending.client));
      // An earlier leader may have granted it a lease.
      if (open.attempts > 0 && as_leasing_pop(*open.pending.command))
        open.cancelled = true;
      else
        erase(position);
    }
  }
  for (auto& client : clients)
    client(reason);
}

bool inflight_requests::any_waiting() const {
  const std::lock_guard lock{mutex_};
  return waiting_ > 0 || !paused_.empty();
}

std::optional<std::pair<raft::node_id, uint64_t>>
inflight_requests::cancel(const domain::command* command,
                          domain::reply_to done) {
  domain::reply_to client; // destroying it replies, so that follows the unlock
  const std::lock_guard lock{mutex_};
  auto position = find(command);
  if (position == entries_.end())
    return std::nullopt;
  auto& open = position->second;
  std::pair location{open.assigned_to,
                     position->first * attempt_number::counter_range};
  client = std::move(open.pending.client);
  if (open.attempts > 0 && as_leasing_pop(*command)) {
    open.cancelled = true;
    open.pending.client = std::move(done);
    ids_.erase(command);
  } else {
    erase(position);
  }
  return location;
}

void inflight_requests::deliver(uint64_t number, domain::reply reply) {
  constexpr auto range = attempt_number::counter_range;
  std::optional<domain::reply_to> client;
  bool needs_release = false;
  {
    const std::lock_guard lock{mutex_};
    auto position = entries_.find(attempt_number::request_of(number));
    if (position == entries_.end())
      return;
    auto& open = position->second;
    // A later leader may execute what an earlier one rejected, so only the
    // reply to the last attempt counts.
    if ((open.attempts - 1) % range != number % range)
      return;
    needs_release = open.cancelled && is_batch(reply);
    if (!needs_release && !is_undecided(reply)) {
      client = std::move(open.pending.client);
      erase(position);
    } else if (open.assigned_to == 0) {
      return; // already requeued
    } else {
      open.assigned_to = 0;
      open.paused = !needs_release;
      if (open.paused)
        paused_.push_back(position->first);
      else
        ++waiting_;
    }
  }
  if (client)
    (*client)(std::move(reply));
  else
    on_requeued_(needs_release);
}

} // namespace queen::actors
