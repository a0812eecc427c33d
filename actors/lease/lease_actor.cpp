#include "actors/lease/lease_actor.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/group/idle_passivation.hpp"
#include "actors/group/look.hpp"
#include "actors/group/vote_on.hpp"
#include "actors/lease/batch_lookup.hpp"
#include "actors/lease/batch_messages.hpp"
#include "actors/partition/conflation.hpp"

#include <caf/send.hpp>

#include <deque>

namespace queen::actors {

using domain::offset_t;

namespace {

// Ids of a lease's own entries; the tenant group's count up from 1.
constexpr call_id own_calls = call_id{1} << 61;
// The format level that can say how long messages wait that come back.
constexpr format_level holds_since = 3;
// And who holds a lease, and why messages came back last.
constexpr format_level tells_since = 5;
// The level of poison isolation, `alsoCompleted`, the origins of dead letters
// and filter floors.
constexpr format_level isolates_since = 7;
// A filter looks at so many messages at once: some milliseconds.
constexpr uint32_t filtered_at_once = 1024;
constexpr uint64_t filtered_bytes_at_once = 1 << 20;

std::optional<domain::cursor_record>
stored_cursor(const persistence::store& store, const lease_identity& me) {
  return domain::read_row<domain::cursor_record>(
    store, domain::key::cursor(me.queue_id, me.group, me.partition));
}

bool filters(const claim& c) {
  return c.subscription && !c.subscription->where.empty();
}

class running_lease : public callable {
public:
  running_lease(lease_actor::pointer self, context_ptr context, group_door door,
                lease_identity identity)
    : callable(
        context->lanes.of_partition(context->group, identity.partition).calls,
        self),
      self_(self), context_(std::move(context)), me_(std::move(identity)),
      stored_(*context_->store, me_.queue_id, me_.partition),
      state_({me_.queue_id, me_.partition, me_.group},
             stored_cursor(*context_->store, me_),
             context_->clustered() ? context_->limits.clock_skew_us : 0),
      idle_(context_, std::move(door), me_.key) {}

  using callable::take;
  void take(prepare& b) override { asked(std::move(b)); }
  void take(claim& c) override { claimed(std::move(c)); }
  void take(const applied& a) override { on_applied(a); }

  void asked(prepare b);
  void decided(const queen::actors::decided& d);
  void on_applied(const applied& a);
  void claimed(claim c);
  void on_read(const batch_read& batch);
  void wake();
  seen show(bool whole) const;
  void rest() { idle_.offer(self_); }

private:
  struct reading {
    claim what;
    uint64_t token = 0;
    offset_t start = 0; // of a group that has no cursor here
  };

  void judge(const prepare& b);
  vote judge_acks(const prepare& b, domain::time_us now);
  uint64_t filter_floor_after(const domain::move_group& seek);
  group_rows_view group_rows() const {
    return {*context_->store, me_.tenant, me_.queue, state_};
  }
  void keep_origins(std::vector<domain::effect>& effects) const;
  bool give_up(const domain::queue_options& options);
  void fail(const claim& c, error why);
  bool idle() const { return !holder_ && !reading_ && waiting_.empty(); }
  void release(call_id call);
  void drain();
  domain::queue_options kept(domain::queue_options options) const;
  bool write(std::vector<domain::effect> effects);
  void decline(const claim& c, claim_outcome outcome);
  void skip_read(const claim& c);
  offset_t start_of(const claim& c) const;
  void grant_next(const claim& c, const batch_read& batch,
                  const lease_state::claim_range& range, offset_t from);
  void grant_selected(claim& c, const batch_read& batch,
                      const lease_state::claim_range& range, offset_t from);
  void grant(const claim& c, const std::vector<domain::block_ptr>& blocks,
             offset_t from, offset_t end,
             std::vector<domain::message_view> messages, bool suspect);
  const group_filter& filter_of(const claim& c);
  const std::string& partition_name();

  lease_actor::pointer self_;
  context_ptr context_;
  lease_identity me_;
  stored_blocks stored_;
  lease_state state_;
  lease_batch batch_;
  std::optional<call_id> holder_;     // said yes to, until it has applied
  std::optional<call_id> visited_by_; // the only call it was loaded for
  std::optional<reading> reading_;    // a claim that waits for its batch
  std::optional<claim> passing_; // one that is made again behind what it passed
  std::deque<prepare> waiting_;
  uint64_t last_token_ = 0;
  call_id last_own_call_ = own_calls;
  std::optional<domain::group_record> filtered_by_;
  group_filter filter_{me_.group};
  idle_passivation idle_;
};

// -- acks and extensions ------------------------------------------------------

void running_lease::asked(prepare b) {
  idle_.count();
  idle_.used();
  waiting_.push_back(std::move(b));
  drain();
}

void running_lease::drain() {
  while (!waiting_.empty() && !holder_ && !reading_) {
    auto b = std::move(waiting_.front());
    waiting_.pop_front();
    judge(b);
  }
}

void running_lease::judge(const prepare& b) {
  vote out;
  out.call = b.call;
  out.slot = b.slot;
  // A prepare may have waited for others since the tenant group saw it.
  auto now = std::max(b.now, context_->now());
  if (b.extend) {
    auto verdict =
      state_.judge_extend(*b.extend, b.options, now, context_->clock_lag_us());
    out.extended = std::move(verdict.reply);
    out.effects = std::move(verdict.effects);
  } else if (b.move) {
    // A seek may load one for each of a million partitions.
    if (idle_.is_new())
      visited_by_ = b.call;
    auto row = stored_.row();
    auto verdict =
      state_.judge_move(row ? target_of(*b.move, *row, stored_) : std::nullopt,
                        filter_floor_after(*b.move));
    out.moved = verdict.moved;
    out.effects = std::move(verdict.effects);
  } else {
    out = judge_acks(b, now);
  }
  if (out.reason == domain::refusal::none)
    holder_ = b.call;
  hand(among(), self_, b.collector, std::move(out));
}

// A call may have no acks here, and only require the lease.
vote running_lease::judge_acks(const prepare& b, domain::time_us now) {
  auto rows = group_rows();
  batch_lookup messages{batch_, stored_, rows, b.options, now};
  auto verdict = state_.judge_acks(*b.what, b.items, kept(b.options), now,
                                   messages, context_->level() >= tells_since);
  keep_origins(verdict.effects);
  auto out = vote_on(b, verdict);
  out.acks = std::move(verdict.acks);
  out.live_lease = state_.live_lease(now);
  // An older member could not read a count in a stored or forwarded reply.
  bool encoded = context_->clustered() || b.what->fingerprint != 0;
  for (auto& ack : out.acks)
    if (ack.also_completed != 0 && encoded &&
        !context_->can_write(isolates_since))
      ack.also_completed = 0;
  return out;
}

// A seek of the whole queue clears the group's filter history instead.
uint64_t running_lease::filter_floor_after(const domain::move_group& seek) {
  auto group = seek.partition ? group_rows().subscription() : std::nullopt;
  return group && group->where_since != 0 && context_->can_write(isolates_since)
           ? group->where_since + 1
           : 0;
}

void running_lease::keep_origins(std::vector<domain::effect>& effects) const {
  for (auto& effect : effects)
    if (auto letter = std::get_if<domain::file_dead_letter>(&effect))
      letter->keeps_origin = context_->can_write(isolates_since);
}

// While a member of an older version could not read a retryDelay, messages come
// back at once, as they did there.
domain::queue_options running_lease::kept(domain::queue_options options) const {
  if (options.retry_delay != 0 && !context_->can_write(holds_since))
    options.retry_delay = 0;
  return options;
}

// An entry that no call asks for. False: there is nothing to write.
bool running_lease::write(std::vector<domain::effect> effects) {
  if (effects.empty())
    return false;
  auto entry = std::make_shared<domain::log_entry>();
  entry->stamp = context_->now();
  entry->effects = std::move(effects);
  auto waiting = std::make_shared<in_flight>();
  waiting->call = ++last_own_call_;
  waiting->listener = self_;
  holder_ = waiting->call;
  self_->send(context_->raft,
              propose{context_->epoch, std::move(entry), std::move(waiting)});
  return true;
}

void running_lease::release(call_id call) {
  if (holder_ != call)
    return;
  holder_.reset();
  drain();
  if (visited_by_ == call && idle_.is_new())
    idle_.offer(self_);
}

void running_lease::decided(const queen::actors::decided& d) {
  if (!d.committed)
    release(d.call);
}

void running_lease::on_applied(const applied& a) {
  for (auto& call : a.calls) {
    if (call.entry)
      call.entry->each_cursor(me_.queue_id, me_.partition, [this](auto& c) {
        if (c.group == me_.group)
          c.erased ? state_.forgotten() : state_.applied(c.cursor);
      });
    auto& row = state_.row();
    if (!row || row->cursor >= row->batch_end)
      batch_.drop();
    release(call.call);
    if (passing_ && call.call == last_own_call_) {
      claim_outcome again;
      again.passed = true;
      decline(*std::exchange(passing_, std::nullopt), again);
    }
  }
  idle_.used();
}

// -- claims -------------------------------------------------------------------

// The tenant group has counted a read for this claim at the partition.
void running_lease::skip_read(const claim& c) {
  self_->send(c.partition, read_batch{});
}

void running_lease::decline(const claim& c, claim_outcome outcome) {
  claim_answer out;
  out.ticket = c.ticket;
  out.partition = me_.partition;
  out.call = c.call;
  out.outcome = outcome;
  hand(among(), self_, c.claimant, std::move(out));
}

// The partition goes to the back of the line, so that others are still served.
void running_lease::fail(const claim& c, error why) {
  claim_answer out;
  out.ticket = c.ticket;
  out.partition = me_.partition;
  out.call = c.call;
  out.outcome.passed = out.outcome.ends_pop = true;
  out.failure = std::move(why);
  hand(among(), self_, c.claimant, std::move(out));
}

bool running_lease::give_up(const domain::queue_options& options) {
  if (!state_.exhausted(options))
    return false;
  auto row = stored_.row();
  auto effects =
    state_.give_up(options, context_->env->new_uuid(), row ? row->log_start : 0,
                   context_->can_write(isolates_since));
  keep_origins(effects);
  return write(std::move(effects));
}

offset_t running_lease::start_of(const claim& c) const {
  auto row = state_.row() || !c.subscription ? std::nullopt : stored_.row();
  return row ? actors::start_of(*c.subscription, *row, stored_) : 0;
}

void running_lease::claimed(claim c) {
  idle_.count();
  idle_.used();
  claim_outcome no;
  no.busy = holder_ || reading_ || !waiting_.empty();
  if (!no.busy)
    no.again_at =
      state_.busy_until(c.options, std::max(c.now, context_->now()));
  if (!no.busy && no.again_at == 0)
    no.busy = give_up(c.options);
  if (no.busy || no.again_at != 0) {
    skip_read(c);
    decline(c, no);
    return;
  }
  read_batch read;
  read.token = ++last_token_;
  read.receiver = self_;
  auto start = start_of(c);
  auto range = state_.plan_claim({start, 0, c.batch, c.options.delivery_limit});
  read.from = range.from;
  read.unseen = state_.row() ? state_.row()->seen_below : 0;
  read.messages = range.messages;
  read.bytes = c.bytes;
  read.newest_only = c.subscription && c.subscription->conflation;
  if (filters(c)) {
    read.messages = filtered_at_once;
    read.bytes = filtered_bytes_at_once;
    read.newest_only = false;
  }
  // Where a group begins is found in what is stored.
  read.planned = state_.row() || !c.subscription ||
                 c.subscription->mode == domain::subscription_mode::all;
  read.options = c.options;
  read.now = c.now;
  auto partition = c.partition;
  reading_ = reading{std::move(c), read.token, start};
  auto there = among() ? among()->free(partition.id()) : nullptr;
  if (!there)
    return self_->send(partition, std::move(read));
  batch_read batch;
  there->call(self_->context(), [&] { there->read_now(read, batch); });
  on_read(batch);
}

void running_lease::on_read(const batch_read& batch) {
  if (!reading_ || reading_->token != batch.token)
    return;
  auto c = std::move(reading_->what);
  auto start = reading_->start;
  reading_.reset();
  // What the partition reads it clamps to what is retained, as is done here.
  auto range = state_.plan_claim(
    {start, batch.log_start, c.batch, c.options.delivery_limit});
  auto from = range.from;
  // Only the last block was read, and its copy may not be the newest message.
  bool ends_with_copy = !filters(c) && c.subscription &&
                        c.subscription->conflation && has_replays(batch);
  if (!batch.blocks.empty() && !ends_with_copy)
    from = std::max(from, batch.blocks.front()->first());
  if (range.suspect && c.joins_others) {
    claim_outcome later;
    later.suspect = later.ends_pop = true;
    decline(c, later);
  } else if (ends_with_copy) {
    auto wider = batch;
    wider.blocks = conflation_window(stored_, batch.blocks.back(), from,
                                     filtered_at_once, filtered_bytes_at_once);
    grant_selected(c, wider, range, from);
  } else if (filters(c) || has_replays(batch)) {
    grant_selected(c, batch, range, from);
  } else {
    grant_next(c, batch, range, from);
  }
  drain();
}

void running_lease::grant_next(const claim& c, const batch_read& batch,
                               const lease_state::claim_range& range,
                               offset_t from) {
  auto end = batch.deliverable_end;
  bool newest_only = c.subscription && c.subscription->conflation;
  if (newest_only && end > from)
    from = end - 1;
  else
    end = std::min<offset_t>(end, from + range.messages);
  if (batch.blocks.empty() || from >= end) {
    claim_outcome nothing;
    nothing.again_at = batch.again_at;
    return decline(c, nothing);
  }
  end =
    end_within(c.bytes, batch, from, std::min(end, batch.blocks.back()->end()));
  grant(c, batch.blocks, from, end, messages_of(batch, from, end),
        range.suspect);
}

// -- groups that filter -------------------------------------------------------

const group_filter& running_lease::filter_of(const claim& c) {
  if (filtered_by_ != c.subscription) {
    filtered_by_ = c.subscription;
    filter_ = c.subscription
                ? group_filter{*c.subscription, context_->store->payload_key}
                : group_filter{me_.group};
  }
  return filter_;
}

// What the group does not take is passed with the next batch, or by an entry of
// its own when there is none.
void running_lease::grant_selected(claim& c, const batch_read& batch,
                                   const lease_state::claim_range& range,
                                   offset_t from) {
  selection_limits within;
  within.from = from;
  within.newest_only = c.subscription && c.subscription->conflation;
  within.until = within.newest_only
                   ? batch.deliverable_end
                   : std::min(batch.deliverable_end, range.until);
  within.messages = range.taken;
  within.bytes = c.bytes;
  auto& filter = filter_of(c);
  filter_scope scope{me_.queue, partition_name(), state_.filter_floor()};
  auto blocks = batch.blocks;
  auto selected = select_messages(filter, blocks, scope, within);
  if (!selected)
    return fail(c, selected.reason());
  auto& found = *selected;
  if (within.newest_only)
    if (auto judged = prefer_newer(filter, stored_, scope, from, found, blocks);
        !judged)
      return fail(c, judged.reason());
  // A newer one may be behind what was read.
  bool goes_on = within.newest_only && found.first > from &&
                 found.looked_upto < batch.deliverable_end;
  if (!found.messages.empty() && !goes_on)
    return grant(c, blocks, found.first, found.end, std::move(found.messages),
                 range.suspect);
  auto upto = found.messages.empty() ? found.looked_upto : found.first;
  if (upto > from) {
    write({state_.pass(upto)});
    passing_ = std::move(c);
    return;
  }
  claim_outcome nothing;
  nothing.again_at = batch.again_at;
  decline(c, nothing);
}

const std::string& running_lease::partition_name() {
  if (me_.partition_name.empty())
    if (auto row = stored_.row())
      me_.partition_name = row->name;
  return me_.partition_name;
}

void running_lease::grant(const claim& c,
                          const std::vector<domain::block_ptr>& blocks,
                          offset_t from, offset_t end,
                          std::vector<domain::message_view> messages,
                          bool suspect) {
  auto seconds = c.lease_seconds.value_or(c.options.lease_time);
  lease_state::claim_grant what;
  what.lease_id = c.lease_id;
  what.from = from;
  what.end = end;
  what.expires_at = context_->now() + padded(int64_t{seconds} * 1000000,
                                             context_->clock_lag_us());
  what.auto_ack = c.auto_ack;
  if (!c.worker.empty() && context_->can_write(tells_since))
    what.worker = c.worker;
  what.delivery_limit = c.options.delivery_limit;
  what.isolates = suspect && context_->can_write(isolates_since);
  auto granted = state_.grant(what);
  holder_ = c.call;
  claim_answer out;
  out.ticket = c.ticket;
  out.partition = me_.partition;
  out.call = c.call;
  out.lease = self_;
  out.pause = c.pause;
  out.outcome.granted = true;
  out.outcome.ends_pop = suspect;
  out.outcome.messages = static_cast<uint32_t>(messages.size());
  for (auto& message : messages)
    out.outcome.bytes += message.payload.size() + message.headers.size();
  out.effects = std::move(granted.effects);
  out.popped.queue = me_.queue;
  out.popped.partition = partition_name();
  out.popped.id = me_.partition;
  out.popped.seen_below = granted.seen_below;
  out.popped.attempt = granted.attempt;
  std::vector<offset_t> delivered;
  if (messages.size() != end - from)
    for (auto& message : messages)
      delivered.push_back(message.offset);
  out.popped.messages = std::move(messages);
  if (!c.auto_ack)
    batch_.keep(blocks, from, end, std::move(delivered));
  hand(among(), self_, c.claimant, std::move(out));
}

// -- passivation --------------------------------------------------------------

void running_lease::wake() {
  idle_.woken(self_, idle());
}

seen running_lease::show(bool whole) const {
  seen out{!idle(), idle_.last_used()};
  if (!whole)
    return out;
  auto row = state_.row().value_or(domain::cursor_record{});
  out.state.text("queue", me_.queue)
    .number("partitionId", me_.partition)
    .text("consumerGroup", me_.group)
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
  if (holder_ && *holder_ < own_calls)
    out.state.number("reservedFor", *holder_);
  else
    out.state.null("reservedFor");
  out.state.boolean("logsOwnEntry", holder_ && *holder_ >= own_calls)
    .boolean("readsBatch", reading_.has_value())
    .number("waitingCalls", waiting_.size());
  return out;
}

} // namespace

lease_actor::behavior_type lease(lease_actor::pointer self, context_ptr context,
                                 group_door door, lease_identity identity) {
  auto run = std::make_shared<running_lease>(
    self, std::move(context), std::move(door), std::move(identity));
  answer_looks(self, run.get());
  return {
    [run](const applied& a) { run->on_applied(a); },
    [run](prepare& b) { run->asked(std::move(b)); },
    [run](claim& c) { run->claimed(std::move(c)); },
    [run](const batch_read& batch) { run->on_read(batch); },
    [run](const decided& d) { run->decided(d); },
    [run](const wake&) { run->wake(); },
    [self](const passivate&) { self->quit(); },
  };
}

} // namespace queen::actors
