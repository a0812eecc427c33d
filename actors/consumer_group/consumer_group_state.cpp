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
// Bounds the time for which one pop occupies the tenant group.
constexpr size_t round_claims_max = 16;

} // namespace

// -- hints --------------------------------------------------------------------

void consumer_group_state::set(partition_id id, hint& h, status state,
                               time_us at) {
  hints_.set(id, h, state, at);
  if (flow_)
    state == status::ready ? flow_->add_candidate(id, at)
                           : flow_->remove_candidate(id);
  if (state == status::ready)
    pops_.reconsider_pinned(id);
}

void consumer_group_state::forget(partition_id id) {
  if (hints_.erase(id) && flow_)
    flow_->remove_candidate(id);
}

// Drops the newest hints, which a scan finds again.
void consumer_group_state::shed() {
  if (flow_ && hints_.ready().size() > candidates_max_) {
    // It examines every key, so it makes room for many more.
    auto evicted = flow_->evict(candidates_max_ - candidates_max_ / 8);
    for (auto id : evicted.partitions)
      if (!pops_.is_pinned(id))
        forget(id);
    if (evicted.rescan_from)
      scan_.include(*evicted.rescan_from);
  }
  for (auto kept = hints_.ready().end();
       !flow_ && hints_.ready().size() > candidates_max_ &&
       kept != hints_.ready().begin();) {
    auto id = std::prev(kept)->second;
    if (pops_.is_pinned(id)) {
      --kept;
      continue;
    }
    forget(id);
    scan_.include(id);
  }
}

bool consumer_group_state::defers(partition_id id) {
  return flow_ && !pops_.is_pinned(id) && flow_->defer(id);
}

void consumer_group_state::appended(partition_id id, domain::offset_t end,
                                    time_us at, domain::offset_t first) {
  const bool fresh = !hints_.contains(id);
  if (fresh && defers(id))
    return;
  auto& h = hints_[id];
  h.next = std::max(h.next, end);
  if (fresh) {
    h.from =
      scan_.done() && !flow_ ? first : 0; // else a backlog may precede it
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
  h.from = c.cursor;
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
                                    time_us now, const domain::uuid& lease,
                                    bool refilled) {
  if (hints_.has(id, status::leased) || hints_.has(id, status::delayed)) {
    auto& known = hints_[id];
    if ((refilled || known.next == 0 || known.next > cursor) && !defers(id))
      set(id, known, status::ready, now);
  }
  // Last, because a key with no lease and no candidate loses its place.
  if (flow_)
    flow_->on_lease_ended(id, lease);
}

void consumer_group_state::scanned(partition_id id, domain::offset_t log_start,
                                   domain::offset_t next, time_us last_at,
                                   const domain::cursor_record* cursor,
                                   time_us now, bool may_defer,
                                   time_us held_until) {
  auto from = cursor ? std::max(cursor->cursor, log_start) : log_start;
  bool leased = cursor && !cursor->lease_id.nil() && cursor->expires_at > now;
  if (next <= from || hints_.contains(id))
    return; // an existing hint is newer than the row
  if (may_defer && !leased && held_until <= now && defers(id))
    return;
  auto& h = hints_[id];
  h.from = from;
  h.next = next;
  if (leased)
    set(id, h, status::leased, cursor->expires_at);
  else if (held_until > now)
    set(id, h, status::delayed, held_until);
  else
    set(id, h, status::ready, last_at);
}

void consumer_group_state::scan_ended(partition_id next_from, bool done,
                                      time_us now) {
  scanning_ = false;
  scan_.advance(done ? std::nullopt : std::optional{next_from}, now);
  shed();
  pops_.reconsider_all();
}

void consumer_group_state::forget_all() {
  hints_ = {};
  end_flow();
  scan_.finish();
  pops_.unbind_all();
}

void consumer_group_state::rescan() {
  while (!hints_.ready().empty())
    forget(hints_.ready().begin()->second);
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
  while (!hints_.later().empty() && hints_.later().begin()->first <= now) {
    auto [at, id] = *hints_.later().begin();
    set(id, hints_[id], status::ready, at);
  }
}

// -- flow policy --------------------------------------------------------------

void consumer_group_state::start_flow(std::unique_ptr<flow_control> flow,
                                      std::set<ticket_id> busy) {
  flow_ = std::move(flow);
  flow_startup_ = flow_startup{std::move(busy)};
  for (auto& [since, id] : hints_.ready())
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
  flow_startup_ = {};
  scan_.restart();
  pops_.reconsider_all();
}

void consumer_group_state::flow_scan_ended() {
  scanning_for_flow_ = false;
  shed();
}

bool consumer_group_state::flow_is_starting() const {
  return flow_startup_.current() != flow_startup::stage::done ||
         scan_.is_warming_up();
}

bool consumer_group_state::flow_is_settled() const {
  return !flow_is_starting() && flow_->knows_slots();
}

domain::hold_reason consumer_group_state::throttled_by() const {
  const bool waiting =
    !paused_ && (!pops_.seekers().empty() || pops_.any_held());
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
          (!scan_.done() &&
           scan_.paused_until(hints_.ready().size(), now_) == 0));
}

size_t consumer_group_state::candidates() const {
  return paused_ || !pick_any(true) ? 0 : hints_.ready().size();
}

// -- pops ---------------------------------------------------------------------

bool consumer_group_state::claimed(ticket_id id, partition_id partition,
                                   const claim_outcome& outcome, time_us now) {
  const auto* pop = pops_.find(id);
  const bool surplus = outcome.granted && pop && pop->limits.is_full();
  if ((surplus || (!outcome.granted && !outcome.skipped)) &&
      hints_.has(partition, status::claiming) &&
      hints_[partition].claimant == id) {
    auto& h = hints_[partition];
    bool dirty = std::exchange(h.dirty, false);
    bool outdated = std::exchange(h.outdated, false);
    if (surplus || outcome.unread)
      set(partition, h, status::ready, h.ready_since);
    else if (outcome.suspect) // first in line, or it might never be alone
      set(partition, h, status::ready, 1);
    else if (outdated || outcome.failed)
      set(partition, h, status::ready, now);
    else if (outcome.retry_at != 0) // it may have passed by now
      set(partition, h, status::delayed, outcome.retry_at);
    else if (outcome.busy)
      set(partition, h, status::delayed, now + busy_retry_us);
    else if (dirty)
      set(partition, h, status::ready, now);
    else
      forget(partition);
  }
  if (flow_)
    flow_->end_claim(id, outcome.granted ? outcome.messages : 0);
  if (!pop)
    return true;
  auto& t = pops_.at(id);
  t.skips += outcome.skipped ? 1 : 0;
  if (!outcome.granted && t.granted == 0)
    flow_startup_.on_claims_ended(id);
  if (outcome.granted && !surplus) {
    t.claim_bytes_max = std::max(t.claim_bytes_max, outcome.bytes);
    ++t.granted;
    t.limits.batch -= std::min(t.limits.batch, outcome.messages);
    t.limits.bytes -= std::min(t.limits.bytes, outcome.bytes);
    --t.limits.partitions;
  }
  // Granted claims keep their leases busy until the pop commits. If a round of
  // retries took longer than `busy_retry_us`, it would never get there.
  const bool busy_again =
    outcome.busy && t.granted > 0 && !t.found_busy.insert(partition).second;
  if (outcome.ends_pop || busy_again)
    t.limits.partitions = 0;
  ENSURE(t.open_claims > 0);
  if (--t.open_claims == 0)
    pops_.set_phase(id, phase::seeking);
  return !surplus;
}

void consumer_group_state::skip_applied(ticket_id id) {
  if (auto* pop = pops_.find(id); pop && --pop->skips == 0)
    pops_.reconsider(id);
}

bool consumer_group_state::cancel(ticket_id id) {
  const bool parked = pops_.is_parked(id);
  pops_.remove(id);
  return parked;
}

void consumer_group_state::pause(bool enabled) {
  if (std::exchange(paused_, enabled) != enabled)
    pops_.reconsider_all();
}

void consumer_group_state::close(ticket_id id) {
  pops_.remove(id);
  flow_startup_.on_claims_ended(id);
  if (flow_)
    flow_->close(id);
}

// -- decisions ----------------------------------------------------------------

std::optional<consumer_group_state::candidate>
consumer_group_state::pick_any(bool leases) const {
  if (hints_.ready().empty())
    return std::nullopt;
  if (!flow_)
    return candidate{hints_.ready().begin()->second};
  // A key of higher priority may be about to get an expired lease's slot back.
  if (flow_is_starting() ||
      (!flow_->knows_slots() &&
       flow_->hold() == domain::hold_reason::concurrency_limit))
    return std::nullopt;
  auto choice = flow_->choose(leases);
  // The keys that a scan has yet to find have priority 0.
  if (!choice || (choice->priority < 0 && !scan_.done() &&
                  scan_.paused_until(hints_.ready().size(), now_) == 0))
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
  pops_.set_phase(id, phase::claiming);
  const auto messages =
    std::min({t.limits.batch, t.limits.per_partition, chosen.messages_max});
  if (flow_)
    flow_->begin_claim(id, chosen.partition, messages, t.limits.leases);
  auto& h = hints_[chosen.partition];
  h.dirty = h.outdated = false;
  h.claimant = id;
  h.ready_since = h.at;
  ++t.open_claims;
  set(chosen.partition, h, status::claiming, 0);
  scan_.count_claim();
  out.push_back(start_claim{id, chosen.partition, messages, t.limits.bytes,
                            h.next != 0 && h.next <= h.from + messages});
}

// Claims of one message each need not wait for each other. The first goes
// alone, because it shows the size of the messages and may be a suspect. Other
// pops keep their share of the candidates.
size_t consumer_group_state::round_size(const ticket& t) const {
  const auto& limits = t.limits;
  if (flow_ || limits.name || limits.only || t.granted == 0 ||
      (limits.per_partition != 1 && !unordered_))
    return 1;
  return std::min<size_t>({round_claims_max, limits.batch, limits.partitions,
                           limits.bytes / t.claim_bytes_max,
                           hints_.ready().size() / pops_.size()});
}

// Whether it is certain that there is nothing for the pop now. Under a policy,
// another pop's claim may still give back its slot or its tokens.
bool consumer_group_state::is_exhausted(ticket_id id, ticket& t) {
  // A named partition is read when its pop opens, and is not dropped.
  if (!flow_)
    return !may_find_more() || (t.limits.only && !scan_.in_first_pass());
  const bool held =
    t.limits.only ? is_ready(*t.limits.only) : !hints_.ready().empty();
  pops_.set_held(id, !t.limits.wait || (held && t.limits.only));
  if (may_find_more())
    return false;
  if (held && !t.held_after_claim)
    t.held_after_claim = flow_->last_claim();
  return !held || !flow_->has_open_claim(t.held_after_claim.value_or(0));
}

void consumer_group_state::evaluate(ticket_id id, time_us now,
                                    std::vector<group_action>& out) {
  auto& t = pops_.at(id);
  bool late = t.limits.wait && now + last_moments_us >= t.limits.deadline;
  bool full = t.limits.is_full();
  if (auto chosen = late || full || paused_ ? std::nullopt : pick(t)) {
    const auto claims = round_size(t);
    if (claims <= 1)
      return begin_claim(id, t, *chosen, out);
    out.reserve(claims);
    while (t.open_claims < claims)
      begin_claim(id, t, {hints_.ready().begin()->second, 1}, out);
    return;
  }
  if (t.granted > 0) {
    pops_.set_phase(id, phase::ending);
    if (flow_)
      flow_->commit(id);
    out.push_back(commit_claims{id});
    return;
  }
  bool over = late || paused_ || t.limits.awaits_creation() ||
              (is_exhausted(id, t) && t.skips == 0);
  if (over && (late || !t.limits.wait)) {
    pops_.set_phase(id, phase::ending);
    out.push_back(reply_empty{id});
  }
}

// Each round ends the oldest seeker's search.
void consumer_group_state::serve_seekers(time_us now,
                                         std::vector<group_action>& out) {
  while (!paused_ && !pops_.seekers().empty() && pick_any(true) &&
         pick(pops_.at(*pops_.seekers().begin())))
    evaluate(*pops_.seekers().begin(), now, out);
  while (!paused_ && !pops_.auto_ack_seekers().empty() && pick_any(false))
    evaluate(*pops_.auto_ack_seekers().begin(), now, out);
}

bool consumer_group_state::wants_scan() const {
  if (scan_.done() ||
      (flow_ && scan_.paused_until(hints_.ready().size(), now_) != 0))
    return false;
  if (scan_.is_due(hints_.ready().size()))
    return true;
  const bool waiting = watched_ || pops_.any_seeking();
  if (!flow_)
    return waiting && (scan_.in_first_pass() || hints_.ready().empty());
  return scan_.in_first_pass() ||
         ((waiting && !paused_ && !flow_->group_is_held()) ||
          (!pops_.auto_ack_seekers().empty() && hints_.ready().empty()));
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
  pops_.reconsider_due(now + last_moments_us);
  while (const auto id = pops_.take_reconsidered())
    evaluate(*id, now, out);
  serve_seekers(now, out);
  if (!scanning_ && wants_scan()) {
    scanning_ = true;
    out.push_back(scan_partitions{});
  }
  if (flow_ && !scanning_for_flow_ &&
      (counts_leases() || flow_->needs_key_scan())) {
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
  if (const auto deadline = pops_.first_deadline())
    at = std::max<time_us>(1, *deadline - last_moments_us);
  if (!watched_ && pops_.size() == 0)
    return at;
  if (!hints_.later().empty())
    consider(hints_.later().begin()->first);
  if (flow_) {
    consider(flow_->next_wakeup());
    consider(scan_.paused_until(hints_.ready().size(), now_));
  }
  return at;
}

} // namespace queen::actors
