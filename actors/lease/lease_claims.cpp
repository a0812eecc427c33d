#include "actors/lease/lease_claims.hpp"

#include "actors/consumer_group/readers.hpp"
#include "actors/domain/feature_levels.hpp"
#include "actors/domain/meta_rows.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/partition/message_range.hpp"
#include "actors/partition/response_messages.hpp"
#include "config/json/json_writer.hpp"

namespace queen::actors {

using domain::offset_t;

namespace {

void warn_of_skipped_copy(const partition_lease& lease,
                          std::string_view partition, offset_t end) {
  lease.context.warn(
    "queue " + json_writer{}.text(lease.identity.queue).take() +
    ", partition " + json_writer{}.text(partition).take() + ", group " +
    json_writer{}.text(lease.identity.group).take() +
    ": conflation skips a replayed dead letter before offset " +
    std::to_string(end) +
    ", because retention has removed messages that followed its original; if "
    "none of them was newer and for this group, push its data again");
}

batch_terms terms_of(const partition_lease& lease, const claim& request,
                     offset_t start, offset_t log_start) {
  // Two jobs can have the same name, and the ack of one would complete both.
  const auto messages = lease.is_job ? 1 : request.batch;
  return {request.subscription ? &*request.subscription : nullptr,
          lease.state.plan_claim({start, std::max(start, log_start), messages,
                                  request.options.delivery_limit}),
          request.bytes, !request.auto_ack};
}

const std::string& partition_name_of(partition_lease& lease,
                                     const batch_read& read) {
  auto& name = lease.identity.partition_name;
  if (name.empty())
    name = read.unstored_name;
  if (name.empty())
    if (auto row = lease.stored.row())
      name = std::move(row->name);
  return name;
}

// Not a time, which a stopped or stepped clock could repeat.
uint64_t epoch_of_lease(const domain::uuid& lease_id) {
  uint64_t hash = 0;
  for (const auto byte : lease_id.bytes)
    hash = hash * 1'099'511'628'211 + static_cast<uint8_t>(byte);
  return hash | 1;
}

lease_state::claim_grant grant_of(const group_context& context,
                                  const claim& request,
                                  const selected_batch& batch, bool suspect) {
  const int64_t seconds =
    request.lease_seconds.value_or(request.options.lease_time);
  lease_state::claim_grant grant;
  grant.lease_id = request.lease_id;
  grant.from = batch.from;
  grant.end = batch.end;
  grant.expires_at =
    context.now() + padded(seconds * domain::second_us, context.clock_lag_us());
  grant.auto_ack = request.auto_ack;
  grant.worker = request.worker;
  if (!request.worker.empty() && !request.auto_ack)
    grant.epoch = epoch_of_lease(request.lease_id);
  grant.delivery_limit = request.options.delivery_limit;
  grant.isolates = suspect;
  grant.exact_acks = context.level() >= feature::exact_effects;
  if (request.options.unordered)
    grant.started_at = context.now();
  return grant;
}

result<void> check_payload_keys(const selected_batch& batch,
                                const persistence::payload_key_ptr& keys) {
  for (const auto& message : batch.messages) {
    if (!persistence::payload_key::is_encrypted(message.payload))
      continue;
    const auto id = keys ? keys->key_of(message.payload) : std::nullopt;
    if (!id || !keys->has(*id))
      return domain::decryption_error(message.payload);
  }
  return {};
}

claim_reply grant_batch(partition_lease& lease, const claim& request,
                        selected_batch batch, bool suspect) {
  // Messages that are committed on delivery cannot be handed back.
  if (request.auto_ack)
    if (const auto readable =
          check_payload_keys(batch, lease.context.store->payload_key);
        !readable)
      return request.reply(lease.identity.partition,
                           claims::read_failed{readable.reason()});
  auto& messages = batch.messages;
  claims::granted outcome{static_cast<uint32_t>(messages.size()), 0, suspect};
  for (const auto& message : messages)
    outcome.bytes += message.payload.size() + message.headers.size() +
                     message.transaction_id.size();
  if (request.round_bytes)
    *request.round_bytes += outcome.bytes;

  auto granted =
    lease.state.grant(grant_of(lease.context, request, batch, suspect));
  auto out = request.reply(lease.identity.partition, outcome);
  out.hold = request.hold;
  out.effects = std::move(granted.effects);
  if (request.auto_ack)
    lease.record_end({.delivers = true}, out.effects);

  auto& popped = out.popped;
  popped.queue = lease.identity.queue;
  popped.partition = lease.identity.partition_name;
  popped.id = lease.identity.partition;
  popped.seen_below = granted.seen_below;
  popped.attempt = granted.attempt;
  popped.retries = messages.front().offset == batch.from ? granted.retries : 0;
  popped.after_expiry = granted.after_expiry;
  if (!request.worker.empty() && !request.auto_ack) {
    popped.timeline =
      domain::read_row<uint64_t>(*lease.context.store,
                                 domain::key::meta(versions_from_row))
        .value_or(0);
    popped.cursor_epoch = granted.epoch;
  }

  std::vector<offset_t> delivered;
  if (messages.size() != batch.end - batch.from)
    for (const auto& message : messages)
      delivered.push_back(message.offset);
  uint64_t block_bytes = 0;
  for (const auto& block : batch.blocks)
    block_bytes += memory_of(*block);
  release_large_blocks(messages, block_bytes);
  popped.messages = std::move(messages);
  if (!request.auto_ack)
    lease.batch.keep(batch.blocks, batch.from, batch.end, std::move(delivered));
  return out;
}

// A replayed copy is no new job, so a group that skips it keeps its outcome.
bool keeps_job_end(const partition_lease& lease, const batch_read& read,
                   offset_t to) {
  const auto& cursor = lease.state.row();
  if (!cursor || !cursor->end)
    return false;
  offset_t copies = 0;
  for_each_message(read.blocks, cursor->cursor, to,
                   [&](const block_message& skipped) {
                     copies += skipped.view().replay_of.empty() ? 0 : 1;
                     return true;
                   });
  return cursor->cursor + copies == to;
}

// The consumer group logs the skips of many partitions in one entry. If more
// messages follow, the pop waits instead, because they may have priority.
claim_reply skip_unwanted(const partition_lease& lease, const claim& request,
                          const batch_read& read, offset_t to) {
  auto out = request.reply(lease.identity.partition, claims::skipped{});
  if (to < read.deliverable_end)
    out.outcome = claims::claim_again{};
  out.effects = {lease.state.skip_to(to)};
  if (!keeps_job_end(lease, read, to))
    lease.record_end({domain::job_status::skipped}, out.effects);
  return out;
}

} // namespace

std::optional<claim_outcome> reason_to_decline(const partition_lease& lease,
                                               const claim& request) {
  const auto now = std::max(request.now, lease.context.now());
  if (const auto until = lease.state.busy_until(request.options, now))
    return claims::not_before{until};
  if (request.round_bytes && *request.round_bytes >= request.bytes)
    return claims::pop_full{};
  return std::nullopt;
}

std::vector<domain::effect>
dead_letter_if_exhausted(const partition_lease& lease,
                         const domain::queue_options& options) {
  if (!lease.state.exhausted(options))
    return {};
  const auto row = lease.stored.row();
  auto effects = lease.state.dead_letter_exhausted(
    options, lease.context.env->new_uuid(), row ? row->log_start : 0);
  lease.record_end({domain::job_status::dead, "delivery limit"}, effects);
  return effects;
}

std::optional<claim_read> plan_claim_read(partition_lease& lease,
                                          const claim& request) {
  const auto& cursor = lease.state.row();
  const auto& subscription = request.subscription;
  claim_read out;
  // Any job may have been cancelled.
  if (lease.is_job || (!cursor && subscription))
    out.row = lease.stored.row();
  if (out.row)
    out.start = consumed_offset(subscription, cursor, *out.row, lease.stored);
  else if (!request.partition)
    out.row = lease.stored.row();
  // Messages that are not stored yet follow the subscription in the log, but
  // may
  // still precede a starting time.
  if (!cursor && subscription &&
      subscription->mode == domain::subscription_mode::timestamp &&
      (!out.row || out.start >= out.row->next))
    return std::nullopt;
  if (out.row && lease.identity.partition_name.empty())
    lease.identity.partition_name = std::move(out.row->name);
  out.request = plan_read(terms_of(lease, request, out.start, 0));
  out.request.undelivered_from = cursor ? cursor->seen_below : 0;
  out.request.options = request.options;
  out.request.now = request.now;
  return out;
}

claim_reply decide_claim(partition_lease& lease, const claim& request,
                         const batch_read& read, offset_t start) {
  const auto partition = lease.identity.partition;
  const auto terms = terms_of(lease, request, start, read.log_start);
  if (terms.range.suspect && request.joins_others)
    return request.reply(partition, claims::needs_isolation{});
  filter_scope scope{lease.identity.queue, {}, lease.state.filter_floor()};
  if (!read.blocks.empty())
    scope.partition = partition_name_of(lease, read);
  auto choice = lease.selector.select(terms, read, scope);
  if (!choice)
    return request.reply(partition, claims::read_failed{choice.reason()});
  if (auto* batch = std::get_if<selected_batch>(&*choice))
    return grant_batch(lease, request, std::move(*batch), terms.range.suspect);
  if (const auto* skip = std::get_if<skip_messages>(&*choice)) {
    if (skip->for_removed)
      warn_of_skipped_copy(lease, scope.partition, skip->offset);
    return skip_unwanted(lease, request, read, skip->offset);
  }
  if (read.retry_at != 0)
    return request.reply(partition, claims::not_before{read.retry_at});
  return request.reply(partition, claims::nothing_pending{});
}

} // namespace queen::actors
