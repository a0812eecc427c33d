#include "actors/lease/partition_lease.hpp"

#include "actors/domain/stored_rows.hpp"

#include <utility>

namespace queen::actors {

namespace {

std::optional<domain::cursor_record>
stored_cursor(const persistence::store& store, const lease_identity& identity) {
  return domain::read_row<domain::cursor_record>(
    store,
    domain::key::cursor(identity.queue_id, identity.group, identity.partition));
}

// How long after an outage a worker may still be unable to renew its lease.
// Clients wait up to two seconds between attempts.
constexpr auto reconnection_us = 5 * domain::second_us;

// A lease that ended before this leader served, or just after, may have had a
// live worker and no leader to renew it. This leader's own leases last at least
// a second. A manual clock does not advance during an outage.
domain::time_us
renewable_from(const group_context& context,
               const std::optional<domain::cursor_record>& stored) {
  if (context.env->manual())
    return 0;
  const auto earliest = context.leading_since + domain::second_us;
  return stored && stored->expires_at < context.leading_since + reconnection_us
           ? std::max(earliest, stored->expires_at + 1)
           : earliest;
}

lease_state stored_state(const group_context& context,
                         const lease_identity& identity) {
  auto stored = stored_cursor(*context.store, identity);
  const auto renewable = renewable_from(context, stored);
  return {{identity.queue_id, identity.partition, identity.group},
          std::move(stored),
          context.clustered() ? context.limits.clock_skew_us : 0,
          renewable};
}

int64_t last_stalled_at(const group_context& context, int64_t now_us) {
  return std::max(context.status->process_stalls.last_stalled_at(now_us),
                  context.status->write_stalls.last_stalled_at(now_us));
}

} // namespace

partition_lease::partition_lease(const group_context& group,
                                 lease_identity&& names)
  : context(group), identity(std::move(names)),
    stored(*context.store, identity.queue_id, identity.partition),
    state(stored_state(context, identity)), batch(context.tails),
    selector(identity.group, stored, context.store->payload_key) {}

// A renewal that waited in a stall may extend a lease that its worker has given
// up meanwhile. Only the leader that made it knows whether it had stalled.
bool partition_lease::may_have_delayed_renewal() const {
  const auto& row = *state.row();
  if (!row.renewed_at || context.env->manual())
    return false;
  if (*row.renewed_at < context.leading_since)
    return true;
  const auto now_us = context.env->steady_us();
  const auto to_steady_us = now_us - context.now();
  const auto after_us = *row.renewed_at - reconnection_us + to_steady_us;
  const auto until_us = std::min(*row.renewed_at + reconnection_us,
                                 row.expires_at + domain::second_us) +
                        to_steady_us;
  const auto& status = *context.status;
  return status.process_stalls.stalled_between(after_us, until_us, now_us) ||
         status.write_stalls.stalled_between(after_us, until_us, now_us);
}

// Only a claim grants a lease, so the current one is older than a new stall.
void partition_lease::account_for_stalls() {
  if (is_leased() && may_have_delayed_renewal())
    state.raise_renewable_from(state.row()->expires_at + 1);
  const auto now_us = context.env->steady_us();
  const auto stalled_at_us = last_stalled_at(context, now_us);
  if (stalled_at_us <= known_stall_us_)
    return;
  const auto known_us = std::exchange(known_stall_us_, stalled_at_us);
  if (!is_leased() || context.env->manual())
    return;
  const auto expires_at = state.row()->expires_at;
  const auto expiry_us = now_us - (context.now() - expires_at);
  // A stall is noticed only once a renewal has reached the log.
  const auto until_us = expiry_us + domain::second_us;
  const auto after_us = std::max(known_us, expiry_us - reconnection_us);
  for (const auto* stalls :
       {&context.status->process_stalls, &context.status->write_stalls})
    if (stalls->stalled_between(after_us, until_us, now_us))
      state.raise_renewable_from(expires_at + 1);
}

/// The lease's decisions copy and truncate error texts, so they need plaintext.
static void apply_cursor(partition_lease& lease,
                         const domain::cursor_record& logged) {
  if (logged.last_error.empty() && (!logged.end || logged.end->error.empty()))
    return lease.state.applied(logged);
  auto cursor = logged;
  domain::decrypt_texts(cursor, *lease.context.store);
  lease.state.applied(cursor);
}

void partition_lease::fold(std::span<const domain::effect> own_effects) {
  for (auto& effect : own_effects)
    if (auto put = std::get_if<domain::put_cursor>(&effect);
        put && put->partition == identity.partition &&
        put->group == identity.group)
      apply_cursor(*this, put->cursor);
  drop_finished_batch();
}

void partition_lease::on_applied(const applied_entry& entry) {
  entry.for_each_cursor(
    identity.queue_id, identity.partition, [this](auto& cursor) {
      if (cursor.group == identity.group)
        cursor.erased ? state.erased() : apply_cursor(*this, cursor.cursor);
    });
  drop_finished_batch();
}

void partition_lease::drop_finished_batch() {
  auto& row = state.row();
  if (!row || row->cursor >= row->batch_end)
    batch.drop();
}

void partition_lease::record_renewal(
  domain::time_us now, std::vector<domain::effect>& effects) const {
  for (auto& effect : effects)
    if (auto put = std::get_if<domain::put_cursor>(&effect);
        put && !put->cursor.lease_id.nil())
      put->cursor.renewed_at = now;
}

void partition_lease::record_end(const job_outcome& outcome,
                                 std::vector<domain::effect>& effects) const {
  if (is_job)
    record_job_end(state, outcome, context.now(), effects);
}

void partition_lease::show(inspection_fields& out) const {
  auto row = state.row().value_or(domain::cursor_record{});
  out.text("queue", identity.queue)
    .number("partitionId", identity.partition)
    .text("consumerGroup", identity.group)
    .number("cursor", row.cursor)
    .id("leaseId", row.lease_id);
  if (row.lease_id.nil())
    out.null("batchStart").null("batchEnd");
  else
    out.number("batchStart", row.batch_start).number("batchEnd", row.batch_end);
  out.time("expiresAt", row.lease_id.nil() ? 0 : row.expires_at)
    .time("heldUntil", row.held_until)
    .number("deliveries", row.redeliveries)
    .number("retries", row.retries);
}

} // namespace queen::actors
