#include "actors/consumer_group/consumer_group_state.hpp"

#include "config/ensure.hpp"

#include <algorithm>
#include <utility>

namespace queen::actors {

using domain::partition_id;
using domain::time_us;

namespace {

// A claim this close to the deadline would be answered after the client has
// given up.
constexpr time_us last_moments_us = 2000;
// A reserved lease is retried after about one commit.
constexpr time_us busy_retry_us = 1000;

} // namespace

// -- hints --------------------------------------------------------------------

void consumer_group_state::set(partition_id id, hint& h, status state,
                               time_us at) {
  if (h.state != status::claiming)
    (h.state == status::ready ? ready_ : later_).erase({h.at, id});
  h.state = state;
  h.at = at;
  if (flow_)
    state == status::ready ? flow_->add_candidate(id, at)
                           : flow_->remove_candidate(id);
  if (state == status::ready) {
    ready_.insert({at, id});
    if (auto p = pinned_.find(id); p != pinned_.end())
      changed_.insert(p->second.begin(), p->second.end());
  }
  if (state == status::leased || state == status::delayed)
    later_.insert({at, id});
}

void consumer_group_state::forget(partition_id id) {
  auto i = hints_.find(id);
  if (i == hints_.end())
    return;
  ready_.erase({i->second.at, id});
  later_.erase({i->second.at, id});
  hints_.erase(i);
  if (flow_)
    flow_->remove_candidate(id);
}

// Drops the newest hints, which a scan finds again.
void consumer_group_state::shed() {
  if (flow_ && ready_.size() > candidates_max_) {
    // It examines every key, so it makes room for many more.
    auto evicted = flow_->evict(candidates_max_ - candidates_max_ / 8);
    for (auto id : evicted.partitions)
      if (!pinned_.contains(id))
        forget(id);
    if (evicted.rescan_from)
      scan_.include(*evicted.rescan_from);
  }
  for (auto kept = ready_.end();
       !flow_ && ready_.size() > candidates_max_ && kept != ready_.begin();) {
    auto id = std::prev(kept)->second;
    if (pinned_.contains(id)) {
      --kept;
      continue;
    }
    forget(id);
    scan_.include(id);
  }
}

bool consumer_group_state::defers(partition_id id) {
  return flow_ && !pinned_.contains(id) && flow_->defer(id);
}

bool consumer_group_state::is_ready(partition_id id) const {
  auto found = hints_.find(id);
  return found != hints_.end() && found->second.state == status::ready;
}

void consumer_group_state::appended(partition_id id, domain::offset_t end,
                                    time_us at) {
  if (flow_ && !hints_.contains(id) && defers(id))
    return;
  auto [i, fresh] = hints_.try_emplace(id);
  auto& h = i->second;
  h.next = std::max(h.next, end);
  if (fresh) {
    set(id, h, status::ready, at);
    shed();
  } else if (h.state == status::claiming) {
    h.dirty = true;
  }
}

void consumer_group_state::cursor_moved(partition_id id,
                                        const domain::cursor_record& c,
                                        time_us now) {
  auto& h = hints_[id];
  // A delay from the queue's options ends early if they changed while its ack
  // was in flight, or if the failed message is settled. A claim finds out when.
  const bool may_end_early =
    c.held_since != 0 && (h.outdated || c.retries == 0);
  h.dirty = false;
  if (!c.lease_id.nil())
    set(id, h, status::leased, c.expires_at);
  else if (c.held_until > now && !may_end_early)
    set(id, h, status::delayed, c.held_until);
  else if ((h.next == 0 || h.next > c.cursor) && // 0: the end is not known
           !defers(id))
    set(id, h, status::ready, now);
  else
    forget(id);
  if (flow_)
    flow_->on_cursor(id, c);
  shed();
}

// An expired lease that the claim would have replaced keeps its slot until it
// is probed, so the flow_control is not told.
void consumer_group_state::rolled_back(partition_id id, time_us now) {
  auto& h = hints_[id];
  h.dirty = false;
  set(id, h, status::ready, now);
  shed();
}

void consumer_group_state::released(partition_id id, domain::offset_t cursor,
                                    time_us now, const domain::uuid& lease) {
  if (flow_)
    flow_->on_lease_ended(id, lease);
  auto found = hints_.find(id);
  if (found == hints_.end())
    return;
  auto& known = found->second;
  const bool held =
    known.state == status::leased || known.state == status::delayed;
  if (held && (known.next == 0 || known.next > cursor) && !defers(id))
    set(id, known, status::ready, now);
}

void consumer_group_state::scanned(partition_id id, domain::offset_t log_start,
                                   domain::offset_t next, time_us last_at,
                                   const domain::cursor_record* cursor,
                                   time_us now, bool may_defer) {
  auto from = cursor ? std::max(cursor->cursor, log_start) : log_start;
  bool leased = cursor && !cursor->lease_id.nil() && cursor->expires_at > now;
  if (next <= from || hints_.contains(id))
    return; // an existing hint is newer than the row
  if (may_defer && !leased && defers(id))
    return;
  auto& h = hints_[id];
  h.next = next;
  set(id, h, leased ? status::leased : status::ready,
      leased ? cursor->expires_at : last_at);
}

void consumer_group_state::scan_ended(partition_id next_from, bool done,
                                      time_us now) {
  scanning_ = false;
  scan_.advance(done ? std::nullopt : std::optional{next_from}, now);
  shed();
  reconsider_all();
}

void consumer_group_state::reconsider_all() {
  for (auto& [id, t] : tickets_)
    if (t.state == phase::seeking)
      changed_.insert(id);
}

void consumer_group_state::forget_all() {
  hints_.clear();
  ready_.clear();
  later_.clear();
  end_flow();
  scan_.finish();
  for (auto& [id, t] : tickets_)
    if (t.limits.name && t.limits.only) {
      bool seeks = t.state == phase::seeking;
      if (seeks)
        stop_seeking(id, t);
      t.limits.only.reset();
      if (seeks)
        seek(id, t);
    }
}

void consumer_group_state::rescan() {
  while (!ready_.empty())
    forget(ready_.begin()->second);
  scan_.restart();
}

void consumer_group_state::end_delays(time_us now) {
  for (auto& [id, h] : hints_) {
    if (h.state == status::delayed)
      set(id, h, status::ready, now);
    h.outdated = true;
  }
}

void consumer_group_state::release_due(time_us now) {
  while (!later_.empty() && later_.begin()->first <= now) {
    auto [at, id] = *later_.begin();
    set(id, hints_.at(id), status::ready, at);
  }
}

// -- flow policy --------------------------------------------------------------

void consumer_group_state::start_flow(std::unique_ptr<flow_control> flow,
                                      std::set<ticket_id> busy) {
  flow_ = std::move(flow);
  counting_leases_ = true;
  uncounted_ = std::move(busy);
  for (auto& [since, id] : ready_)
    flow_->add_candidate(id, since);
  if (!scan_.done())
    scan_.restart();
}

void consumer_group_state::change_flow(const domain::flow_policy& policy,
                                       time_us now) {
  if (flow_->change(policy, now))
    scan_.restart();
}

// The keys knew which of their partitions are not in memory.
void consumer_group_state::end_flow() {
  if (!std::exchange(flow_, nullptr))
    return;
  uncounted_.clear();
  scan_.restart();
  reconsider_all();
}

void consumer_group_state::flow_scan_ended() {
  scanning_for_flow_ = false;
  shed();
}

bool consumer_group_state::flow_is_starting() const {
  return counting_leases_ || !uncounted_.empty() || scan_.is_warming_up();
}

bool consumer_group_state::flow_is_settled() const {
  return !flow_is_starting() && flow_->knows_slots();
}

domain::hold_reason consumer_group_state::throttled_by() const {
  const bool waiting = !paused_ && (!seekers_.empty() || !held_.empty());
  return flow_ && waiting ? flow_->hold() : domain::hold_reason::ready;
}

// Whether a pop that finds no candidate should wait for reads or probes.
bool consumer_group_state::may_find_more() const {
  if (!flow_)
    return !scan_.done();
  if (!flow_is_settled())
    return true;
  return !flow_->group_is_held() &&
         (flow_->needs_key_scan() ||
          (!scan_.done() && scan_.paused_until(ready_.size(), now_) == 0));
}

size_t consumer_group_state::candidates() const {
  return paused_ || !pick_any(true) ? 0 : ready_.size();
}

// -- pops ---------------------------------------------------------------------

void consumer_group_state::seek(ticket_id id, ticket& t) {
  t.state = phase::seeking;
  changed_.insert(id);
  if (t.limits.wait)
    deadlines_.insert({t.limits.deadline, id});
  if (t.limits.only)
    pinned_[*t.limits.only].insert(id);
  else if (t.limits.name)
    unknown_[*t.limits.name].insert(id);
  else
    seekers_.insert(id);
  if (!t.limits.leases && !t.limits.only && !t.limits.name)
    auto_ack_seekers_.insert(id);
}

void consumer_group_state::stop_seeking(ticket_id id, const ticket& t) {
  changed_.erase(id);
  deadlines_.erase({t.limits.deadline, id});
  seekers_.erase(id);
  auto_ack_seekers_.erase(id);
  held_.erase(id);
  auto leave = [id](auto& all, const auto& key) {
    auto i = all.find(key);
    if (i != all.end() && i->second.erase(id) && i->second.empty())
      all.erase(i);
  };
  if (t.limits.only)
    leave(pinned_, *t.limits.only);
  else if (t.limits.name)
    leave(unknown_, *t.limits.name);
}

void consumer_group_state::open(ticket_id id, pop_limits limits) {
  if (limits.name)
    named_[*limits.name].insert(id);
  seek(id,
       tickets_.emplace(id, ticket{limits, 0, phase::seeking}).first->second);
}

std::vector<std::string> consumer_group_state::unknown() const {
  std::vector<std::string> out;
  for (auto& [name, waiting] : unknown_)
    out.push_back(name);
  return out;
}

void consumer_group_state::found(const std::string& name,
                                 partition_id partition) {
  auto waiting = named_.find(name);
  if (waiting == named_.end())
    return;
  for (auto id : waiting->second) {
    auto& t = tickets_.at(id);
    if (t.limits.only >= partition) // ids increase
      continue;
    const bool seeks = t.state == phase::seeking;
    if (seeks)
      stop_seeking(id, t);
    t.limits.only = partition;
    if (seeks)
      seek(id, t);
  }
}

void consumer_group_state::claimed(ticket_id id, partition_id partition,
                                   const claim_outcome& outcome, time_us now) {
  auto h = hints_.find(partition);
  if (h != hints_.end() && h->second.state == status::claiming &&
      !outcome.granted) {
    bool dirty = std::exchange(h->second.dirty, false);
    bool outdated = std::exchange(h->second.outdated, false);
    if (outcome.suspect) // first in line, or it might never be alone
      set(partition, h->second, status::ready, 1);
    else if (outdated || outcome.skipped)
      set(partition, h->second, status::ready, now);
    else if (outcome.retry_at > now)
      set(partition, h->second, status::delayed, outcome.retry_at);
    else if (outcome.busy)
      set(partition, h->second, status::delayed, now + busy_retry_us);
    else if (dirty)
      set(partition, h->second, status::ready, now);
    else
      forget(partition);
  }
  if (flow_)
    flow_->end_claim(id, outcome.granted ? outcome.messages : 0);
  auto i = tickets_.find(id);
  if (i == tickets_.end())
    return;
  auto& t = i->second;
  if (!outcome.granted && t.granted == 0)
    uncounted_.erase(id);
  if (outcome.granted) {
    ++t.granted;
    t.limits.batch -= std::min(t.limits.batch, outcome.messages);
    t.limits.bytes -= std::min(t.limits.bytes, outcome.bytes);
    --t.limits.partitions;
  }
  if (outcome.ends_pop)
    t.limits.partitions = 0;
  seek(id, t);
}

bool consumer_group_state::cancel(ticket_id id) {
  auto i = tickets_.find(id);
  if (i == tickets_.end())
    return false;
  auto t = i->second;
  remove_ticket(id);
  return t.state == phase::seeking && t.granted == 0;
}

void consumer_group_state::pause(bool enabled) {
  if (std::exchange(paused_, enabled) != enabled)
    reconsider_all();
}

void consumer_group_state::close(ticket_id id) {
  remove_ticket(id);
  uncounted_.erase(id);
  if (flow_)
    flow_->close(id);
}

bool consumer_group_state::is_parked(ticket_id id) const {
  auto found = tickets_.find(id);
  return found != tickets_.end() && found->second.state == phase::seeking &&
         found->second.granted == 0;
}

void consumer_group_state::remove_ticket(ticket_id id) {
  auto i = tickets_.find(id);
  if (i == tickets_.end())
    return;
  stop_seeking(id, i->second);
  if (auto& name = i->second.limits.name) {
    auto waiting = named_.find(*name);
    waiting->second.erase(id);
    if (waiting->second.empty())
      named_.erase(waiting);
  }
  tickets_.erase(i);
}

// -- decisions ----------------------------------------------------------------

std::optional<consumer_group_state::candidate>
consumer_group_state::pick_any(bool leases) const {
  if (ready_.empty())
    return std::nullopt;
  if (!flow_)
    return candidate{ready_.begin()->second};
  // A key of higher priority may be about to get an expired lease's slot back.
  if (flow_is_starting() ||
      (!flow_->knows_slots() &&
       flow_->hold() == domain::hold_reason::concurrency_limit))
    return std::nullopt;
  auto choice = flow_->choose(leases);
  // The keys that a scan has yet to find have priority 0.
  if (!choice || (choice->priority < 0 && !scan_.done() &&
                  scan_.paused_until(ready_.size(), now_) == 0))
    return std::nullopt;
  return candidate{choice->partition, choice->messages_max};
}

std::optional<consumer_group_state::candidate>
consumer_group_state::pick(const ticket& t) const {
  if (t.limits.awaits_creation())
    return std::nullopt;
  if (!t.limits.only)
    return pick_any(t.limits.leases);
  if (!is_ready(*t.limits.only))
    return std::nullopt;
  candidate only{*t.limits.only};
  if (flow_)
    only.messages_max = flow_is_starting()
                          ? 0
                          : flow_->allowance(only.partition, t.limits.leases);
  return only.messages_max > 0 ? std::optional{only} : std::nullopt;
}

void consumer_group_state::begin_claim(ticket_id id, ticket& t,
                                       const candidate& chosen,
                                       std::vector<group_action>& out) {
  stop_seeking(id, t);
  t.state = phase::claiming;
  const auto messages =
    std::min({t.limits.batch, t.limits.per_partition, chosen.messages_max});
  if (flow_)
    flow_->begin_claim(id, chosen.partition, messages, t.limits.leases);
  auto& h = hints_.at(chosen.partition);
  h.dirty = h.outdated = false;
  set(chosen.partition, h, status::claiming, 0);
  scan_.count_claim();
  out.push_back(start_claim{id, chosen.partition, messages, t.limits.bytes});
}

// Whether it is certain that there is nothing for the pop now. Under a policy,
// another pop's claim may still give back its slot or its tokens.
bool consumer_group_state::is_exhausted(ticket_id id, ticket& t) {
  // A named partition is read when its pop opens, and is not dropped.
  if (!flow_)
    return !may_find_more() || (t.limits.only && !scan_.in_first_pass());
  const bool held = t.limits.only ? is_ready(*t.limits.only) : !ready_.empty();
  if (!t.limits.wait || (held && t.limits.only))
    held_.insert(id);
  else
    held_.erase(id);
  if (may_find_more())
    return false;
  if (held && !t.held_after_claim)
    t.held_after_claim = flow_->last_claim();
  return !held || !flow_->has_open_claim(t.held_after_claim.value_or(0));
}

void consumer_group_state::evaluate(ticket_id id, time_us now,
                                    std::vector<group_action>& out) {
  auto& t = tickets_.at(id);
  changed_.erase(id);
  bool late = t.limits.wait && now + last_moments_us >= t.limits.deadline;
  bool full =
    t.limits.batch == 0 || t.limits.partitions == 0 || t.limits.bytes == 0;
  if (auto chosen = late || full || paused_ ? std::nullopt : pick(t))
    return begin_claim(id, t, *chosen, out);
  if (t.granted > 0) {
    stop_seeking(id, t);
    t.state = phase::ending;
    if (flow_)
      flow_->commit(id);
    out.push_back(commit_claims{id});
    return;
  }
  bool over =
    late || paused_ || t.limits.awaits_creation() || is_exhausted(id, t);
  if (over && (late || !t.limits.wait)) {
    stop_seeking(id, t);
    t.state = phase::ending;
    out.push_back(reply_empty{id});
  }
}

// Each round ends the oldest seeker's search.
void consumer_group_state::serve_seekers(time_us now,
                                         std::vector<group_action>& out) {
  while (!paused_ && !seekers_.empty() && pick_any(true) &&
         pick(tickets_.at(*seekers_.begin())))
    evaluate(*seekers_.begin(), now, out);
  while (!paused_ && !auto_ack_seekers_.empty() && pick_any(false))
    evaluate(*auto_ack_seekers_.begin(), now, out);
}

bool consumer_group_state::wants_scan() const {
  if (scan_.done() || (flow_ && scan_.paused_until(ready_.size(), now_) != 0))
    return false;
  if (scan_.is_due(ready_.size()))
    return true;
  const bool waiting = watched_ || !seekers_.empty() || !pinned_.empty();
  if (!flow_)
    return waiting && (scan_.in_first_pass() || ready_.empty());
  return scan_.in_first_pass() ||
         ((waiting && !paused_ && !flow_->group_is_held()) ||
          (!auto_ack_seekers_.empty() && ready_.empty()));
}

std::vector<group_action> consumer_group_state::next(time_us now) {
  now_ = now;
  std::vector<group_action> out;
  if (flow_) {
    flow_->advance(now);
    for (auto partition : flow_->take_probes())
      out.push_back(probe_lease{partition});
  }
  release_due(now);
  for (auto& [at, id] : deadlines_) {
    if (at > now + last_moments_us)
      break;
    changed_.insert(id);
  }
  changed_.insert(held_.begin(), held_.end());
  while (!changed_.empty())
    evaluate(*changed_.begin(), now, out);
  serve_seekers(now, out);
  if (!scanning_ && wants_scan()) {
    scanning_ = true;
    out.push_back(scan_partitions{});
  }
  if (flow_ && !scanning_for_flow_ &&
      (counting_leases_ || flow_->needs_key_scan())) {
    scanning_for_flow_ = true;
    out.push_back(scan_for_flow{});
  }
  return out;
}

time_us consumer_group_state::next_wakeup() const {
  time_us at = 0;
  auto consider = [&](time_us time) {
    at = at == 0 || (time != 0 && time < at) ? time : at;
  };
  if (!deadlines_.empty())
    at = std::max<time_us>(1, deadlines_.begin()->first - last_moments_us);
  if (!watched_ && tickets_.empty())
    return at;
  if (!later_.empty())
    consider(later_.begin()->first);
  if (flow_) {
    consider(flow_->next_wakeup());
    consider(scan_.paused_until(ready_.size(), now_));
  }
  return at;
}

} // namespace queen::actors
