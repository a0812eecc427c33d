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
// Bounds the time for which one pop occupies the tenant group.
constexpr size_t round_claims_max = 16;
// Bounds a pop's search by its own size instead of the backlog's.
constexpr size_t busy_leases_per_grant = 3;

} // namespace

void consumer_group_state::forget_all() {
  startup_.end();
  partitions_.forget_all();
  pops_.unbind_all();
}

domain::hold_reason consumer_group_state::throttled_by() const {
  const bool waiting =
    !paused_ && (!pops_.seekers().empty() || pops_.any_held());
  return flow() && waiting ? flow()->hold() : domain::hold_reason::ready;
}

// Whether a pop that finds no candidate should wait for reads or probes.
bool consumer_group_state::may_find_more() const {
  if (!flow())
    return !partitions_.scan().done();
  if (!startup_.is_settled())
    return true;
  return !flow()->group_is_held() &&
         (flow()->needs_key_scan() ||
          (!partitions_.scan().done() &&
           partitions_.scan_paused_until(now_) == 0));
}

size_t consumer_group_state::candidates() const {
  return paused_ || !pick_any(true) ? 0 : partitions_.ready().size();
}

// -- pops ---------------------------------------------------------------------

bool consumer_group_state::claimed(ticket_id id, partition_id partition,
                                   const claim_outcome& outcome, time_us now) {
  auto* pop = pops_.find(id);
  const auto* grant = std::get_if<claims::granted>(&outcome);
  const bool surplus = grant && pop && pop->limits.is_full();
  const auto next = surplus ? follow_up_after(claims::pop_full{}, now)
                            : follow_up_after(outcome, now);
  partitions_.end_claim(partition, id, next, now);
  if (flow())
    flow()->end_claim(id, grant ? grant->messages : 0);
  if (!pop)
    return true;
  auto& limits = pop->limits;
  pop->skips += std::holds_alternative<claims::skipped>(outcome) ? 1 : 0;
  if (!grant && pop->granted == 0)
    startup_.on_claims_ended(id);
  if (grant && !surplus) {
    pop->claim_bytes_max = std::max(pop->claim_bytes_max, grant->bytes);
    ++pop->granted;
    limits.batch -= std::min(limits.batch, grant->messages);
    limits.bytes -= std::min(limits.bytes, grant->bytes);
    --limits.partitions;
  }
  // Granted claims keep their leases busy until the pop commits. If a round of
  // retries took longer than their delay, it would never get there.
  const bool busy_again = next.awaits_commit && pop->granted > 0 &&
                          !pop->found_busy.insert(partition).second;
  // A seek that waits for those leases keeps all others of the backlog busy.
  // The round ends first, or its remaining grants would be given back.
  const bool mostly_busy =
    pop->open_claims == 1 &&
    pop->found_busy.size() > busy_leases_per_grant * pop->granted;
  if (next.ends_pop || busy_again || mostly_busy)
    limits.partitions = 0;
  ENSURE(pop->open_claims > 0);
  if (--pop->open_claims == 0)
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
  startup_.on_claims_ended(id);
  if (flow())
    flow()->close(id);
}

// -- decisions ----------------------------------------------------------------

std::optional<consumer_group_state::candidate>
consumer_group_state::pick_any(bool leases) const {
  if (partitions_.ready().empty())
    return std::nullopt;
  if (!flow())
    return candidate{partitions_.ready().begin()->second};
  // A key of higher priority may be about to get an expired lease's slot back.
  if (startup_.is_starting() ||
      (!flow()->knows_slots() &&
       flow()->hold() == domain::hold_reason::concurrency_limit))
    return std::nullopt;
  auto choice = flow()->choose(leases);
  // The keys that a scan has yet to find have priority 0.
  if (!choice || (choice->priority < 0 && !partitions_.scan().done() &&
                  partitions_.scan_paused_until(now_) == 0))
    return std::nullopt;
  return candidate{choice->partition, choice->messages_max};
}

std::optional<consumer_group_state::candidate>
consumer_group_state::pick(const ticket& pop) const {
  if (pop.limits.awaits_creation())
    return std::nullopt;
  if (!pop.limits.only)
    return pick_any(pop.limits.leases);
  if (!partitions_.is_ready(*pop.limits.only))
    return std::nullopt;
  candidate only{*pop.limits.only};
  if (flow())
    only.messages_max =
      startup_.is_starting()
        ? 0
        : flow()->allowance(only.partition, pop.limits.leases);
  return only.messages_max > 0 ? std::optional{only} : std::nullopt;
}

void consumer_group_state::begin_claim(ticket_id id, ticket& pop,
                                       const candidate& chosen,
                                       std::vector<group_action>& out) {
  pops_.set_phase(id, phase::claiming);
  const auto messages =
    std::min({pop.limits.batch, pop.limits.per_partition, chosen.messages_max});
  if (flow())
    flow()->begin_claim(id, chosen.partition, messages, pop.limits.leases);
  ++pop.open_claims;
  out.push_back(
    start_claim{id, chosen.partition, messages, pop.limits.bytes,
                partitions_.begin_claim(chosen.partition, id, messages)});
}

// Claims of one message each need not wait for each other. The first goes
// alone, because it shows the size of the messages and may be a suspect. Other
// pops keep their share of the candidates.
size_t consumer_group_state::round_size(const ticket& pop) const {
  const auto& limits = pop.limits;
  if (flow() || limits.name || limits.only || pop.granted == 0 ||
      (limits.per_partition != 1 && !unordered_))
    return 1;
  return std::min<size_t>({round_claims_max, limits.batch, limits.partitions,
                           limits.bytes / pop.claim_bytes_max,
                           partitions_.ready().size() / pops_.size()});
}

// Whether it is certain that there is nothing for the pop now. Under a policy,
// another pop's claim may still give back its slot or its tokens.
bool consumer_group_state::is_exhausted(ticket_id id, ticket& pop) {
  // A named partition is read when its pop opens, and is not dropped.
  if (!flow())
    return !may_find_more() ||
           (pop.limits.only && !partitions_.scan().in_first_pass());
  const bool held = pop.limits.only ? partitions_.is_ready(*pop.limits.only)
                                    : !partitions_.ready().empty();
  pops_.set_held(id, !pop.limits.wait || (held && pop.limits.only));
  if (may_find_more())
    return false;
  if (held && !pop.held_after_claim)
    pop.held_after_claim = flow()->last_claim();
  return !held || !flow()->has_open_claim(pop.held_after_claim.value_or(0));
}

void consumer_group_state::evaluate(ticket_id id, time_us now,
                                    std::vector<group_action>& out) {
  auto& pop = pops_.at(id);
  bool late = pop.limits.wait && now + last_moments_us >= pop.limits.deadline;
  bool full = pop.limits.is_full();
  if (auto chosen = late || full || paused_ ? std::nullopt : pick(pop)) {
    const auto claims = round_size(pop);
    if (claims <= 1)
      return begin_claim(id, pop, *chosen, out);
    out.reserve(claims);
    while (pop.open_claims < claims)
      begin_claim(id, pop, {partitions_.ready().begin()->second, 1}, out);
    return;
  }
  if (pop.granted > 0) {
    pops_.set_phase(id, phase::ending);
    if (flow())
      flow()->commit(id);
    out.push_back(commit_claims{id});
    return;
  }
  bool over = late || paused_ || pop.limits.awaits_creation() ||
              (is_exhausted(id, pop) && pop.skips == 0);
  if (full || (over && (late || !pop.limits.wait))) {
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
  if (partitions_.scan().done() ||
      (flow() && partitions_.scan_paused_until(now_) != 0))
    return false;
  if (partitions_.scan().is_due(partitions_.ready().size()))
    return true;
  const bool waiting = watched_ || pops_.any_seeking();
  if (!flow())
    return waiting &&
           (partitions_.scan().in_first_pass() || partitions_.ready().empty());
  return partitions_.scan().in_first_pass() ||
         ((waiting && !paused_ && !flow()->group_is_held()) ||
          (!pops_.auto_ack_seekers().empty() && partitions_.ready().empty()));
}

std::vector<group_action> consumer_group_state::next(time_us now) {
  now_ = now;
  std::vector<group_action> out;
  if (flow()) {
    flow()->advance(now);
    for (auto partition : flow()->take_probes())
      out.push_back(probe_lease{partition});
  }
  partitions_.release_due(now);
  pops_.reconsider_due(now + last_moments_us);
  while (const auto id = pops_.take_reconsidered())
    evaluate(*id, now, out);
  serve_seekers(now, out);
  if (!partitions_.reads_slice() && wants_scan()) {
    partitions_.begin_slice();
    out.push_back(scan_partitions{});
  }
  if (startup_.begin_slice())
    out.push_back(scan_for_flow{});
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
  consider(partitions_.next_due());
  if (flow()) {
    consider(flow()->next_wakeup());
    consider(partitions_.scan_paused_until(now_));
  }
  return at;
}

} // namespace queen::actors
