#include "actors/lease/lease_actor.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/group/idle_passivation.hpp"
#include "actors/group/look.hpp"
#include "actors/group/vote_on.hpp"
#include "actors/lease/batch_lookup.hpp"
#include "actors/partition/group_filter.hpp"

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
  void grant(const claim& c, const batch_read& batch, offset_t from,
             offset_t end, std::vector<domain::message_view> messages);
  const group_filter& filter_of(const domain::group_record& group);
  std::string partition_name();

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
  group_filter filter_;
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
    auto verdict = state_.judge_extend(*b.extend, b.options, now);
    out.extended = std::move(verdict.reply);
    out.effects = std::move(verdict.effects);
  } else if (b.move) {
    // A seek may load one for each of a million partitions.
    if (idle_.is_new())
      visited_by_ = b.call;
    auto row = stored_.row();
    auto verdict =
      state_.judge_move(row ? target_of(*b.move, *row, stored_) : std::nullopt);
    out.moved = verdict.moved;
    out.effects = std::move(verdict.effects);
  } else {
    batch_lookup messages{batch_, stored_, b.options, now};
    auto verdict =
      state_.judge_acks(*b.what, b.items, kept(b.options), now, messages,
                        context_->level() >= tells_since);
    out = vote_on(b, verdict);
    out.acks = std::move(verdict.acks);
  }
  if (out.reason == domain::refusal::none)
    holder_ = b.call;
  hand(among(), self_, b.collector, std::move(out));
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
  if (!no.busy && no.again_at == 0 && c.options.delivery_limit != 0)
    no.busy = write(state_.give_up(c.options, context_->env->new_uuid()));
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

// Where a batch from `from` on ends that may have so many bytes of payloads.
offset_t within(uint64_t bytes, const batch_read& batch, offset_t from,
                offset_t end) {
  uint64_t whole = 0;
  for (auto& block : batch.blocks)
    whole += block->bytes();
  if (whole <= bytes)
    return end;
  whole = 0;
  for (auto& block : batch.blocks)
    for (auto at = std::max(from, block->first());
         at < std::min(end, block->end()); ++at) {
      auto message = domain::append_block::view(
        block, static_cast<uint32_t>(at - block->first()));
      whole += message.payload.size() + message.headers.size();
      if (whole > bytes && at != from)
        return at;
    }
  return end;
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
  if (!batch.blocks.empty())
    from = std::max(from, batch.blocks.front()->first());
  if (filters(c))
    grant_selected(c, batch, range, from);
  else
    grant_next(c, batch, range, from);
  drain();
}

std::vector<domain::message_view> messages_of(const batch_read& batch,
                                              offset_t from, offset_t end) {
  std::vector<domain::message_view> out;
  out.reserve(end - from);
  for (auto& block : batch.blocks)
    for (auto at = std::max(from, block->first());
         at < std::min(end, block->end()); ++at)
      out.push_back(domain::append_block::view(
        block, static_cast<uint32_t>(at - block->first())));
  return out;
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
  end = within(c.bytes, batch, from, std::min(end, batch.blocks.back()->end()));
  grant(c, batch, from, end, messages_of(batch, from, end));
}

// -- groups that filter -------------------------------------------------------

const group_filter&
running_lease::filter_of(const domain::group_record& group) {
  if (filtered_by_ != group) {
    filtered_by_ = group;
    filter_ = group_filter{group, context_->store->payload_key};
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
  within.newest_only = c.subscription->conflation;
  within.until = within.newest_only
                   ? batch.deliverable_end
                   : std::min(batch.deliverable_end, range.until);
  within.messages = range.taken;
  within.bytes = c.bytes;
  auto found = select_messages(filter_of(*c.subscription), batch.blocks,
                               me_.queue, partition_name(), within);
  // A newer one may be behind what was read.
  bool goes_on = within.newest_only && found.first > from &&
                 found.looked_upto < batch.deliverable_end;
  if (!found.messages.empty() && !goes_on)
    return grant(c, batch, found.first, found.end, std::move(found.messages));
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

std::string running_lease::partition_name() {
  if (me_.partition_name.empty())
    if (auto row = stored_.row())
      me_.partition_name = row->name;
  return me_.partition_name;
}

void running_lease::grant(const claim& c, const batch_read& batch,
                          offset_t from, offset_t end,
                          std::vector<domain::message_view> messages) {
  auto seconds = c.lease_seconds.value_or(c.options.lease_time);
  lease_state::claim_grant what;
  what.lease_id = c.lease_id;
  what.from = from;
  what.end = end;
  what.expires_at = context_->now() + int64_t{seconds} * 1000000;
  what.auto_ack = c.auto_ack;
  if (!c.worker.empty() && context_->can_write(tells_since))
    what.worker = c.worker;
  what.delivery_limit = c.options.delivery_limit;
  auto granted = state_.grant(what);
  holder_ = c.call;
  claim_answer out;
  out.ticket = c.ticket;
  out.partition = me_.partition;
  out.call = c.call;
  out.lease = self_;
  out.pause = c.pause;
  out.outcome.granted = true;
  out.outcome.messages = static_cast<uint32_t>(messages.size());
  for (auto& message : messages)
    out.outcome.bytes += message.payload.size() + message.headers.size();
  out.effects = std::move(granted.effects);
  out.popped.queue = me_.queue;
  out.popped.partition = partition_name();
  out.popped.id = me_.partition;
  out.popped.seen_below = granted.seen_below;
  out.popped.attempt = granted.attempt;
  out.popped.messages = std::move(messages);
  if (!c.auto_ack)
    batch_.keep(batch.blocks, from, end);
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
