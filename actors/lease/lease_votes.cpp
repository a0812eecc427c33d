#include "actors/lease/lease_votes.hpp"

#include "actors/consumer_group/readers.hpp"
#include "actors/protocol/vote_on.hpp"

namespace queen::actors {

namespace {

group_rows_view group_rows(const partition_lease& lease) {
  return {*lease.context.store, lease.identity.tenant, lease.identity.queue,
          lease.state};
}

// The request may have no acks for this lease and only require it.
vote vote_on_acks(partition_lease& lease, const prepare& request,
                  domain::time_us now) {
  auto rows = group_rows(lease);
  batch_lookup messages{lease.batch, lease.stored,    rows,
                        lease.state, request.options, now};
  auto decision = lease.state.prepare_acks(request.transaction(), request.items,
                                           request.options, now, messages,
                                           lease.context.level());
  if (lease.is_job)
    lease.record_end(
      outcome_of_acks(request.transaction(), request.items, decision.acks),
      decision.effects);
  auto out = vote_on(request, decision);
  out.checked_last = decision.checked_last;
  out.acks = std::move(decision.acks);
  out.live_lease = lease.state.live_lease(now);
  return out;
}

void vote_on_job(const partition_lease& lease, const prepare& request,
                 const domain::job_change& change, domain::time_us now,
                 vote& out) {
  const bool is_required = request.items.front() < change.optional_from;
  if (change.action == domain::job_change::kind::retry) {
    out.effects = plan_retry(lease.state, request.options, now);
  } else if (const auto row = lease.stored.row();
             row && (lease.state.row() || is_required)) {
    out.effects = plan_cancel(lease.state, *row, change.end, now);
    if (out.effects.empty() && is_required)
      out.effects = plan_cancel_skipped(lease.state, *row, request.options,
                                        change.end, now);
  }
  out.acks.emplace_back().success = !out.effects.empty();
}

// A seek of the whole queue clears the group's filter history instead.
uint64_t filter_floor_after(const partition_lease& lease,
                            const domain::move_group& seek) {
  auto group = seek.partition ? group_rows(lease).subscription() : std::nullopt;
  return group && group->where_since != 0 ? group->where_since + 1 : 0;
}

void vote_on_seek(const partition_lease& lease, const domain::move_group& seek,
                  vote& out) {
  auto row = lease.stored.row();
  auto decision = lease.state.prepare_move(
    row ? target_of(seek, *row, lease.stored) : std::nullopt,
    filter_floor_after(lease, seek));
  out.moved = decision.moved;
  out.effects = std::move(decision.effects);
  const bool cancelled = row && row->cancelled_end == row->next;
  lease.record_end(
    {cancelled ? domain::job_status::cancelled : domain::job_status::skipped},
    out.effects);
}

} // namespace

vote vote_of_lease(partition_lease& lease, const prepare& request) {
  vote out;
  out.sequence = request.sequence;
  out.slot = request.slot;
  // The prepare may have been queued since the sequencer stamped it.
  auto now = std::max(request.now, lease.context.now());
  if (auto extend = std::get_if<extend_lease_ptr>(&request.command)) {
    auto decision = lease.state.prepare_extend(**extend, request.options, now,
                                               lease.context.clock_lag_us());
    lease.record_renewal(now, decision.effects);
    out.extended = std::move(decision.reply);
    out.effects = std::move(decision.effects);
  } else if (auto seek = std::get_if<move_group_ptr>(&request.command)) {
    vote_on_seek(lease, **seek, out);
  } else if (auto& change = request.transaction().job) {
    vote_on_job(lease, request, *change, now, out);
  } else {
    out = vote_on_acks(lease, request, now);
  }
  return out;
}

} // namespace queen::actors
