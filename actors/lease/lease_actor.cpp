#include "actors/lease/lease_actor.hpp"

#include "actors/consumer_group/readers.hpp"
#include "actors/domain/feature_levels.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/lease/batch_lookup.hpp"
#include "actors/lease/batch_selector.hpp"
#include "actors/lease/job_decisions.hpp"
#include "actors/partition/partition_state.hpp"
#include "actors/protocol/own_entries.hpp"
#include "actors/protocol/pooled_participant.hpp"
#include "actors/protocol/reply_details.hpp"
#include "actors/protocol/vote_on.hpp"
#include "actors/runtime/inspection.hpp"

#include <caf/send.hpp>

#include <list>

namespace queen::actors {

using domain::offset_t;

namespace {

// The format level that can store retry delays.
constexpr format_level retry_delay_level = 3;
// The level that can store the worker's name and the last error.
constexpr format_level worker_name_level = 5;
// The level of poison isolation, `alsoCompleted`, the origins of dead letters
// and filter floors.
constexpr format_level isolation_level = 7;

std::optional<domain::cursor_record>
stored_cursor(const persistence::store& store, const lease_identity& identity) {
  return domain::read_row<domain::cursor_record>(
    store,
    domain::key::cursor(identity.queue_id, identity.group, identity.partition));
}

batch_terms terms_of(const claim& request,
                     const lease_state::claim_range& range) {
  return {request.subscription ? &*request.subscription : nullptr, range,
          request.bytes, !request.auto_ack};
}

class lease_impl {
public:
  lease_impl(lease_actor::pointer self, context_ptr context,
             const dispatch_table_ptr& table, lease_identity&& identity,
             idle_passivation passivation)
    : self_(self), context_(std::move(context)), table_(table),
      identity_(std::move(identity)),
      stored_(*context_->store, identity_.queue_id, identity_.partition),
      state_({identity_.queue_id, identity_.partition, identity_.group},
             stored_cursor(*context_->store, identity_),
             context_->clustered() ? context_->limits.clock_skew_us : 0),
      selector_(identity_.group, stored_, context_->store->payload_key),
      idle_(std::move(passivation)) {}

  void on_prepare(prepare&& request);
  void on_decided(const queen::actors::decided& decision);
  void on_applied(const applied& notification);
  void on_claim(claim&& request);
  void on_read(const batch_read& batch);
  void wake();
  void on_evict() { idle_.request_eviction(); }
  bool idle() const { return is_free() && folded_.empty(); }
  void on_idle();
  actor_status inspect(bool detailed) const;
  void rest() { idle_.offer(self_); }

private:
  struct pending_read {
    claim request;
    uint64_t token = 0;
    offset_t start = 0; // the lowest offset that the claim may take
  };

  void vote_on_prepare(const prepare& request);
  vote vote_on_acks(const prepare& request, domain::time_us now);
  void vote_on_job(const prepare& request, const domain::job_change& change,
                   domain::time_us now, vote& out) const;
  void record_end(const job_outcome& outcome,
                  std::vector<domain::effect>& effects) const;
  void skip(const claim& request, offset_t to, bool more_follows);
  uint64_t filter_floor_after(const domain::move_group& seek);
  group_rows_view group_rows() const {
    return {*context_->store, identity_.tenant, identity_.queue, state_};
  }
  void keep_origins(std::vector<domain::effect>& effects) const;
  bool dead_letter_if_exhausted(const domain::queue_options& options);
  void fail(const claim& request, error failure);
  bool is_free() const {
    return !reserved_for_ && !pending_read_ && waiting_.empty();
  }
  void fold(sequence_number sequence, const domain::log_entry& entry);
  void drop_finished_batch();
  void release(sequence_number sequence);
  void process_waiting();
  domain::queue_options writable_options(domain::queue_options options) const;
  bool propose_own_entry(std::vector<domain::effect> effects);
  void decline(const claim& request, claim_outcome outcome);
  void answer_probe();
  batch_read read_unloaded(const read_batch& request,
                           std::optional<domain::partition_row>&& row);
  void skip_read(const claim& request);
  void read_for(claim&& request);
  void select_batch(const claim& request, const batch_read& batch,
                    offset_t start);
  void grant(const claim& request, selected_batch batch, bool suspect);
  const std::string& partition_name();

  lease_actor::pointer self_;
  context_ptr context_;
  const dispatch_table_ptr& table_;
  lease_identity identity_;
  stored_blocks stored_;
  lease_state state_;
  lease_batch batch_;
  // The transaction that it voted yes on, until that is applied or aborted.
  std::optional<sequence_number> reserved_for_;
  // The steps whose cursors are in `state_` but have not applied yet, in log
  // order.
  boost::container::small_vector<sequence_number, 1> folded_;
  // Claims are large and short-lived, so an idle lease keeps no space for them.
  std::unique_ptr<pending_read> pending_read_; // waits for its batch
  std::unique_ptr<claim> skipping_claim_;      // waits for its skip entry
  std::list<prepare> waiting_;
  row_pins claim_pins_;   // until it is idle
  claimant_actor prober_; // waits until no write is in flight
  bool is_job_ = false;   // its queue is unordered
  uint64_t last_token_ = 0;
  sequence_number last_own_sequence_ = own_sequence_base;
  batch_selector selector_;
  idle_passivation idle_;
};

// -- acks and extensions ------------------------------------------------------

void lease_impl::on_prepare(prepare&& request) {
  idle_.count();
  idle_.used();
  is_job_ = request.options.unordered;
  if (!is_free())
    return waiting_.push_back(std::move(request));
  vote_on_prepare(request);
}

void lease_impl::process_waiting() {
  answer_probe();
  while (!waiting_.empty() && !reserved_for_ && !pending_read_) {
    auto request = std::move(waiting_.front());
    waiting_.pop_front();
    vote_on_prepare(request);
  }
}

void lease_impl::vote_on_prepare(const prepare& request) {
  vote out;
  out.sequence = request.sequence;
  out.slot = request.slot;
  // The prepare may have been queued since the sequencer stamped it.
  auto now = std::max(request.now, context_->now());
  if (auto extend = std::get_if<extend_lease_ptr>(&request.command)) {
    auto decision = state_.prepare_extend(**extend, request.options, now,
                                          context_->clock_lag_us());
    out.extended = std::move(decision.reply);
    out.effects = std::move(decision.effects);
  } else if (auto seek = std::get_if<move_group_ptr>(&request.command)) {
    // A seek may load a lease for each of a million partitions, so those are
    // unloaded at once.
    if (idle_.is_new())
      idle_.request_eviction();
    auto row = stored_.row();
    auto decision =
      state_.prepare_move(row ? target_of(**seek, *row, stored_) : std::nullopt,
                          filter_floor_after(**seek));
    out.moved = decision.moved;
    out.effects = std::move(decision.effects);
    const bool cancelled = row && row->cancelled_end == row->next;
    record_end(
      {cancelled ? domain::job_status::cancelled : domain::job_status::skipped},
      out.effects);
  } else if (auto& change = request.transaction().job) {
    vote_on_job(request, *change, now, out);
  } else {
    out = vote_on_acks(request, now);
  }
  out.on_planned = !folded_.empty();
  if (out.reason == domain::abort_reason::none)
    reserved_for_ = request.sequence;
  send_or_call(table_, self_, request.collector, std::move(out));
}

// The request may have no acks for this lease and only require it.
vote lease_impl::vote_on_acks(const prepare& request, domain::time_us now) {
  auto rows = group_rows();
  batch_lookup messages{batch_, stored_, rows, state_, request.options, now};
  auto decision = state_.prepare_acks(
    request.transaction(), request.items, writable_options(request.options),
    now, messages, context_->level() >= worker_name_level);
  keep_origins(decision.effects);
  if (is_job_)
    record_end(
      outcome_of_acks(request.transaction(), request.items, decision.acks),
      decision.effects);
  auto out = vote_on(request, decision);
  out.acks = std::move(decision.acks);
  out.live_lease = state_.live_lease(now);
  // An older member could not read a count in a stored or forwarded reply.
  bool encoded =
    context_->clustered() || request.transaction().fingerprint != 0;
  for (auto& ack : out.acks)
    if (ack.also_completed != 0 && encoded &&
        !context_->can_write(isolation_level))
      ack.also_completed = 0;
  return out;
}

void lease_impl::vote_on_job(const prepare& request,
                             const domain::job_change& change,
                             domain::time_us now, vote& out) const {
  if (change.action == domain::job_change::kind::retry)
    out.effects = plan_retry(state_, request.options, now);
  else if (const auto row = stored_.row();
           row &&
           (state_.row() || request.items.front() < change.optional_from))
    out.effects = plan_cancel(state_, *row, change.end, now);
  out.acks.emplace_back().success = !out.effects.empty();
}

void lease_impl::record_end(const job_outcome& outcome,
                            std::vector<domain::effect>& effects) const {
  if (is_job_ && context_->level() >= domain::job_state_level)
    record_job_end(state_, outcome, context_->now(), effects);
}

// A seek of the whole queue clears the group's filter history instead.
uint64_t lease_impl::filter_floor_after(const domain::move_group& seek) {
  auto group = seek.partition ? group_rows().subscription() : std::nullopt;
  return group && group->where_since != 0 &&
             context_->can_write(isolation_level)
           ? group->where_since + 1
           : 0;
}

void lease_impl::keep_origins(std::vector<domain::effect>& effects) const {
  for (auto& effect : effects)
    if (auto dead_letter = std::get_if<domain::file_dead_letter>(&effect))
      dead_letter->keeps_origin = context_->can_write(isolation_level);
}

// While an older member could not read a retryDelay, messages are redelivered
// at once, as in its release.
domain::queue_options
lease_impl::writable_options(domain::queue_options options) const {
  if (options.retry_delay != 0 && !context_->can_write(retry_delay_level))
    options.retry_delay = 0;
  return options;
}

// Proposes an entry that belongs to no request. Returns false if there are no
// effects.
bool lease_impl::propose_own_entry(std::vector<domain::effect> effects) {
  if (effects.empty())
    return false;
  reserved_for_ = ++last_own_sequence_;
  self_->send(context_->raft, own_entry(*context_, std::move(effects),
                                        notifying(self_, last_own_sequence_)));
  return true;
}

void lease_impl::release(sequence_number sequence) {
  if (reserved_for_ != sequence)
    return;
  reserved_for_.reset();
  process_waiting();
}

void lease_impl::on_decided(const queen::actors::decided& decision) {
  if (!decision.committed)
    release(decision.sequence);
  else if (decision.entry && reserved_for_ == decision.sequence)
    fold(decision.sequence, *decision.entry);
}

// Takes a step's cursor into planned state as soon as its entry is proposed, so
// that the next step or claim can share its disk sync. Their entries follow it
// in the log, and none of them can commit without it.
void lease_impl::fold(sequence_number sequence,
                      const domain::log_entry& entry) {
  for (auto& effect : entry.effects)
    if (auto put = std::get_if<domain::put_cursor>(&effect);
        put && put->partition == identity_.partition &&
        put->group == identity_.group)
      state_.applied(put->cursor);
  folded_.push_back(sequence);
  drop_finished_batch();
  release(sequence);
}

void lease_impl::drop_finished_batch() {
  auto& row = state_.row();
  if (!row || row->cursor >= row->batch_end)
    batch_.drop();
}

void lease_impl::on_applied(const applied& notification) {
  for (auto& item : notification.items) {
    // The planned state is at least as new as a folded step.
    if (!folded_.empty() && folded_.front() == item.sequence) {
      folded_.erase(folded_.begin());
      continue;
    }
    ENSURE(reserved_for_ == item.sequence); // so not for an earlier binding
    if (item.entry)
      item.entry->for_each_cursor(
        identity_.queue_id, identity_.partition, [this](auto& cursor) {
          if (cursor.group == identity_.group)
            cursor.erased ? state_.erased() : state_.applied(cursor.cursor);
        });
    drop_finished_batch();
    release(item.sequence);
    if (skipping_claim_ && item.sequence == last_own_sequence_)
      decline(*std::exchange(skipping_claim_, nullptr), {.failed = true});
  }
  idle_.used();
}

// -- claims -------------------------------------------------------------------

// The sequencer has counted one read at the partition for this claim.
void lease_impl::skip_read(const claim& request) {
  if (request.partition)
    self_->send(request.partition, read_batch{});
}

void lease_impl::decline(const claim& request, claim_outcome outcome) {
  claim_reply out;
  out.ticket = request.ticket;
  out.partition = identity_.partition;
  out.sequence = request.sequence;
  out.outcome = outcome;
  send_or_call(table_, self_, request.claimant, std::move(out));
}

// Once the lease has expired here, no later extension can succeed.
void lease_impl::answer_probe() {
  if (!prober_ || reserved_for_ || pending_read_)
    return;
  claim_reply out;
  out.ticket = probe_ticket;
  out.partition = identity_.partition;
  if (state_.row() && !state_.row()->lease_id.nil())
    out.outcome.retry_at = state_.busy_until({}, context_->now());
  self_->send(std::exchange(prober_, {}), std::move(out));
}

// The partition moves to the back of the line, so that others are still served.
void lease_impl::fail(const claim& request, error failure) {
  claim_reply out;
  out.ticket = request.ticket;
  out.partition = identity_.partition;
  out.sequence = request.sequence;
  out.outcome.failed = out.outcome.ends_pop = true;
  out.failure = std::move(failure);
  send_or_call(table_, self_, request.claimant, std::move(out));
}

bool lease_impl::dead_letter_if_exhausted(
  const domain::queue_options& options) {
  if (!state_.exhausted(options))
    return false;
  auto row = stored_.row();
  auto effects = state_.dead_letter_exhausted(
    options, context_->env->new_uuid(), row ? row->log_start : 0,
    context_->can_write(isolation_level));
  keep_origins(effects);
  record_end({domain::job_status::dead, "delivery limit"}, effects);
  return propose_own_entry(std::move(effects));
}

void lease_impl::on_claim(claim&& request) {
  claim_pins_ = std::move(request.pins);
  idle_.count();
  idle_.used();
  is_job_ = request.options.unordered;
  if (request.probe) {
    skip_read(request);
    prober_ = std::move(request.claimant);
    return process_waiting();
  }
  claim_outcome declined;
  declined.busy = reserved_for_ || pending_read_ || !waiting_.empty();
  if (!declined.busy)
    declined.retry_at = state_.busy_until(
      request.options, std::max(request.now, context_->now()));
  if (!declined.busy && declined.retry_at == 0)
    declined.busy = dead_letter_if_exhausted(request.options);
  if (declined.busy || declined.retry_at != 0) {
    skip_read(request);
    decline(request, declined);
    return;
  }
  if (request.round_bytes && *request.round_bytes >= request.bytes) {
    skip_read(request);
    return decline(request, {.ends_pop = true, .unread = true});
  }
  // Two jobs can have the same name, and the ack of one would complete both.
  if (is_job_)
    request.batch = 1;
  read_for(std::move(request));
}

void lease_impl::read_for(claim&& request) {
  // Any job may have been cancelled.
  const bool needs_start = is_job_ || (!state_.row() && request.subscription);
  auto row = needs_start || !request.partition ? stored_.row() : std::nullopt;
  if (row && identity_.partition_name.empty())
    identity_.partition_name = std::move(row->name);
  const auto start =
    row && needs_start
      ? consumed_offset(request.subscription, state_.row(), *row, stored_)
      : 0;
  auto range = state_.plan_claim(
    {start, start, request.batch, request.options.delivery_limit});
  read_batch read{plan_read(terms_of(request, range)), ++last_token_, self_};
  read.undelivered_from = state_.row() ? state_.row()->seen_below : 0;
  // A group's starting position is found in the store, so it cannot use planned
  // appends.
  read.planned = state_.row() || !request.subscription ||
                 request.subscription->mode == domain::subscription_mode::all;
  read.options = request.options;
  read.now = request.now;
  const auto& partition = request.partition;
  if (!partition)
    return select_batch(request, read_unloaded(read, std::move(row)), start);
  batch_read batch;
  if (auto receiver = table_ ? table_->find_idle(partition.id()) : nullptr)
    receiver->call(self_->context(), [&] { receiver->read_now(read, batch); });
  else
    self_->send(partition, std::move(read));
  if (batch.token == last_token_)
    return select_batch(request, batch, start);
  pending_read_ = std::make_unique<pending_read>(
    pending_read{std::move(request), last_token_, start});
}

// For a claim that has no partition actor.
batch_read
lease_impl::read_unloaded(const read_batch& request,
                          std::optional<domain::partition_row>&& row) {
  partition_state partition{
    {identity_.queue_id, identity_.partition, {}, {}, true},
    stored_,
    context_->tails};
  if (row)
    partition.set_row(std::move(*row));
  return partition.read(request);
}

void lease_impl::on_read(const batch_read& batch) {
  if (!pending_read_ || pending_read_->token != batch.token)
    return;
  auto pending = std::move(pending_read_);
  select_batch(pending->request, batch, pending->start);
  process_waiting();
}

void lease_impl::select_batch(const claim& request, const batch_read& batch,
                              offset_t start) {
  // Clamps to the retained range, as the partition did.
  auto range =
    state_.plan_claim({start, std::max(start, batch.log_start), request.batch,
                       request.options.delivery_limit});
  claim_outcome declined;
  if (range.suspect && request.joins_others) {
    declined.suspect = declined.ends_pop = true;
    return decline(request, declined);
  }
  filter_scope scope{identity_.queue, {}, state_.filter_floor()};
  if (!batch.blocks.empty())
    scope.partition = partition_name();
  auto choice = selector_.select(terms_of(request, range), batch, scope);
  if (!choice)
    return fail(request, choice.reason());
  if (auto selected = std::get_if<selected_batch>(&*choice))
    return grant(request, std::move(*selected), range.suspect);
  if (auto unwanted = std::get_if<skip_messages>(&*choice))
    return skip(request, unwanted->offset,
                unwanted->offset < batch.deliverable_end);
  declined.retry_at = batch.retry_at;
  decline(request, declined);
}

// The consumer group logs the skips of many partitions in one entry. If more
// messages follow, the pop waits instead, because they may have priority.
void lease_impl::skip(const claim& request, offset_t to, bool more_follows) {
  std::vector<domain::effect> effects{state_.skip_to(to)};
  record_end({domain::job_status::skipped}, effects);
  if (more_follows) {
    propose_own_entry(std::move(effects));
    skipping_claim_ = std::make_unique<claim>(request);
    return;
  }
  reserved_for_ = request.sequence;
  claim_reply out;
  out.ticket = request.ticket;
  out.partition = identity_.partition;
  out.sequence = request.sequence;
  out.lease = self_;
  out.outcome.skipped = true;
  out.effects = std::move(effects);
  send_or_call(table_, self_, request.claimant, std::move(out));
}

const std::string& lease_impl::partition_name() {
  if (identity_.partition_name.empty())
    if (auto row = stored_.row())
      identity_.partition_name = row->name;
  return identity_.partition_name;
}

void lease_impl::grant(const claim& request, selected_batch batch,
                       bool suspect) {
  auto& messages = batch.messages;
  auto seconds = request.lease_seconds.value_or(request.options.lease_time);
  lease_state::claim_grant lease_grant;
  lease_grant.lease_id = request.lease_id;
  lease_grant.from = batch.from;
  lease_grant.end = batch.end;
  lease_grant.expires_at = context_->now() + padded(int64_t{seconds} * 1000000,
                                                    context_->clock_lag_us());
  lease_grant.auto_ack = request.auto_ack;
  if (!request.worker.empty() && context_->can_write(worker_name_level))
    lease_grant.worker = request.worker;
  lease_grant.delivery_limit = request.options.delivery_limit;
  lease_grant.isolates = suspect && context_->can_write(isolation_level);
  auto granted = state_.grant(lease_grant);
  reserved_for_ = request.sequence;
  claim_reply out;
  out.ticket = request.ticket;
  out.partition = identity_.partition;
  out.sequence = request.sequence;
  out.lease = self_;
  out.pause = request.pause;
  out.outcome.granted = true;
  out.outcome.ends_pop = suspect;
  out.outcome.messages = static_cast<uint32_t>(messages.size());
  for (auto& message : messages)
    out.outcome.bytes += message.payload.size() + message.headers.size();
  if (request.round_bytes)
    *request.round_bytes += out.outcome.bytes;
  out.effects = std::move(granted.effects);
  if (request.auto_ack)
    record_end({.delivers = true}, out.effects);
  out.popped.queue = identity_.queue;
  out.popped.partition = partition_name();
  out.popped.id = identity_.partition;
  out.popped.seen_below = granted.seen_below;
  out.popped.attempt = granted.attempt;
  if (can_reply_with_details(*context_))
    out.popped.retries =
      messages.front().offset == batch.from ? granted.retries : 0;
  out.popped.after_expiry = granted.after_expiry && can_mark_expiry(*context_);
  std::vector<offset_t> delivered;
  if (messages.size() != batch.end - batch.from)
    for (auto& message : messages)
      delivered.push_back(message.offset);
  out.popped.messages = std::move(messages);
  if (!request.auto_ack)
    batch_.keep(std::move(batch.blocks), batch.from, batch.end,
                std::move(delivered));
  send_or_call(table_, self_, request.claimant, std::move(out));
}

// -- passivation --------------------------------------------------------------

void lease_impl::wake() {
  idle_.on_wake(self_, idle());
}

void lease_impl::on_idle() {
  claim_pins_.clear();
  // A job's lease is rarely used again once it has ended.
  const auto& row = state_.row();
  if (is_job_ && (!row || row->lease_id.nil()))
    idle_.request_eviction();
  idle_.settle(self_);
}

actor_status lease_impl::inspect(bool detailed) const {
  actor_status out{!idle(), idle_.last_used()};
  if (!detailed)
    return out;
  auto row = state_.row().value_or(domain::cursor_record{});
  out.state.text("queue", identity_.queue)
    .number("partitionId", identity_.partition)
    .text("consumerGroup", identity_.group)
    .number("cursor", row.cursor)
    .id("leaseId", row.lease_id);
  if (row.lease_id.nil())
    out.state.null("batchStart").null("batchEnd");
  else
    out.state.number("batchStart", row.batch_start)
      .number("batchEnd", row.batch_end);
  out.state.time("expiresAt", row.lease_id.nil() ? 0 : row.expires_at)
    .time("heldUntil", row.held_until)
    .number("deliveries", row.redeliveries)
    .number("retries", row.retries);
  if (reserved_for_ && *reserved_for_ < own_sequence_base)
    out.state.number("reservedFor", *reserved_for_);
  else
    out.state.null("reservedFor");
  out.state
    .boolean("logsOwnEntry",
             reserved_for_ && *reserved_for_ >= own_sequence_base)
    .boolean("readsBatch", pending_read_ != nullptr)
    .number("waitingCalls", waiting_.size());
  return out;
}

struct pooled_lease
  : pooled_participant<lease_actor, lease_identity, lease_impl> {
  using pooled_participant::pooled_participant;
  using pooled_participant::take;
  void take(claim& request) override {
    run(&lease_impl::on_claim, std::move(request));
  }
};

} // namespace

lease_actor::behavior_type lease(lease_actor::pointer self, context_ptr context,
                                 tenant_group_handle tenant_group,
                                 dispatch_table_ptr table) {
  auto impl = std::make_shared<pooled_lease>(
    self, std::move(context), std::move(tenant_group), std::move(table));
  enable_inspection(self, impl.get());
  return {
    [impl](const applied& notification) { impl->take(notification); },
    [impl](prepare& request) { impl->take(request); },
    [impl](bind_lease& message) { impl->take(message); },
    [impl](const decided& decision) { impl->take(decision); },
    [impl](claim& request) { impl->take(request); },
    [impl](const batch_read& batch) { impl->run(&lease_impl::on_read, batch); },
    [impl](const evict&) { impl->run(&lease_impl::on_evict); },
    [impl](const wake&) { impl->run(&lease_impl::wake); },
    [self](const passivate&) { self->quit(); },
  };
}

} // namespace queen::actors
