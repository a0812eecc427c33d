#include "actors/consumer_group/candidate_tracker.hpp"

#include <algorithm>
#include <utility>

namespace queen::actors {

using domain::partition_id;
using domain::time_us;

void candidate_tracker::set(partition_id id, candidate_index::hint& hint,
                            status state, time_us at) {
  hints_.set(id, hint, state, at);
  if (flow_)
    state == status::ready ? flow_->add_candidate(id, at)
                           : flow_->remove_candidate(id);
  if (state == status::ready)
    pops_.reconsider_pinned(id);
}

void candidate_tracker::forget(partition_id id) {
  if (hints_.erase(id) && flow_)
    flow_->remove_candidate(id);
}

void candidate_tracker::shed() {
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

bool candidate_tracker::defers(partition_id id) {
  return flow_ && !pops_.is_pinned(id) && flow_->defer(id);
}

void candidate_tracker::appended(partition_id id, domain::offset_t end,
                                 time_us at, domain::offset_t first) {
  const bool fresh = !hints_.contains(id);
  if (fresh && defers(id))
    return;
  auto& hint = hints_[id];
  hint.next = std::max(hint.next, end);
  if (fresh) {
    hint.from =
      scan_.done() && !flow_ ? first : 0; // else a backlog may precede it
    set(id, hint, status::ready, at);
    shed();
  } else if (hint.state == status::claiming) {
    hint.dirty = true;
  }
}

void candidate_tracker::cursor_moved(partition_id id,
                                     const domain::cursor_record& cursor,
                                     time_us now) {
  auto& hint = hints_[id];
  // A delay from the queue's options ends early if they changed while its ack
  // was in flight, or if the failed message is settled. A claim finds out when.
  const bool may_end_early =
    cursor.held_since != 0 && (hint.outdated || cursor.retries == 0);
  hint.from = cursor.cursor;
  hint.dirty = false;
  if (!cursor.lease_id.nil())
    set(id, hint, status::leased, cursor.expires_at);
  else if (cursor.held_until > now && !may_end_early)
    set(id, hint, status::delayed, cursor.held_until);
  else if ((hint.next == 0 ||
            hint.next > cursor.cursor) && // 0: the end is not known
           !defers(id))
    set(id, hint, status::ready, now);
  else
    forget(id);
  if (flow_)
    flow_->on_cursor(id, cursor);
  shed();
}

// A pop records its replies in order, so this may overtake the refusal.
void candidate_tracker::lease_freed(partition_id id, time_us now) {
  if (hints_.has(id, status::claiming))
    hints_[id].outdated = true;
  else if (hints_.has(id, status::delayed))
    set(id, hints_[id], status::ready, now);
}

// An expired lease that the claim would have replaced keeps its slot until it
// is probed, so the flow_control is not told.
void candidate_tracker::rolled_back(partition_id id, time_us now) {
  auto& hint = hints_[id];
  hint.dirty = false;
  set(id, hint, status::ready, now);
  shed();
}

void candidate_tracker::released(partition_id id, domain::offset_t cursor,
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

void candidate_tracker::scanned(partition_id id, domain::offset_t log_start,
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
  auto& hint = hints_[id];
  hint.from = from;
  hint.next = next;
  if (leased)
    set(id, hint, status::leased, cursor->expires_at);
  else if (held_until > now)
    set(id, hint, status::delayed, held_until);
  else
    set(id, hint, status::ready, last_at);
}

void candidate_tracker::scan_ended(partition_id next_from, bool done,
                                   time_us now) {
  reads_slice_ = false;
  scan_.advance(done ? std::nullopt : std::optional{next_from}, now);
  shed();
  pops_.reconsider_all();
}

void candidate_tracker::forget_all() {
  hints_ = {};
  scan_.finish();
}

void candidate_tracker::rescan() {
  while (!hints_.ready().empty())
    forget(hints_.ready().begin()->second);
  scan_.restart();
}

void candidate_tracker::end_delays(time_us now) {
  for (auto& [id, hint] : hints_) {
    if (hint.state == status::delayed)
      set(id, hint, status::ready, now);
    hint.outdated = true;
  }
}

void candidate_tracker::release_due(time_us now) {
  while (!hints_.later().empty() && hints_.later().begin()->first <= now) {
    auto [at, id] = *hints_.later().begin();
    set(id, hints_[id], status::ready, at);
  }
}

void candidate_tracker::set_flow(flow_control* flow) {
  flow_ = flow;
  if (flow_)
    for (const auto& [since, id] : hints_.ready())
      flow_->add_candidate(id, since);
}

bool candidate_tracker::begin_claim(partition_id id, ticket_id pop,
                                    uint32_t messages) {
  auto& hint = hints_[id];
  hint.dirty = hint.outdated = false;
  hint.claimant = pop;
  hint.ready_since = hint.at;
  set(id, hint, status::claiming, 0);
  scan_.count_claim();
  return hint.next != 0 && hint.next <= hint.from + messages;
}

void candidate_tracker::end_claim(partition_id id, ticket_id pop,
                                  const follow_up& next, time_us now) {
  using place = follow_up::place;
  if (next.partition == place::reserved || !hints_.has(id, status::claiming))
    return;
  auto& hint = hints_[id];
  if (hint.claimant != pop)
    return; // a later claim decides
  const bool was_pushed_to = std::exchange(hint.dirty, false);
  const bool delays_changed = std::exchange(hint.outdated, false);
  if (next.partition == place::unchanged)
    set(id, hint, status::ready, hint.ready_since);
  else if (next.partition == place::front)
    set(id, hint, status::ready, 1);
  else if (next.partition == place::delayed && !delays_changed)
    set(id, hint, status::delayed, next.at);
  else if (next.partition == place::back || delays_changed || was_pushed_to)
    set(id, hint, status::ready, now);
  else
    forget(id);
}

} // namespace queen::actors
