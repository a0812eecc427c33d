#include "actors/transaction/transaction_actor.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/operations.hpp"
#include "actors/domain/outcomes.hpp"
#include "actors/protocol/own_entries.hpp"
#include "actors/protocol/state_encryption.hpp"
#include "actors/runtime/inspection.hpp"
#include "actors/transaction/dead_letter_bytes.hpp"
#include "actors/transaction/step_reply_budget.hpp"
#include "config/ensure.hpp"

#include <caf/send.hpp>

#include <chrono>

namespace queen::actors {

namespace {

// A step may wait for a reservation that ends only when an earlier entry has
// applied. If a series makes no progress for this long, the sync goes ahead.
constexpr std::chrono::microseconds series_stall_timeout{1000};

// An estimate that avoids encoding twice: payloads are what makes an entry
// large.
uint64_t estimated_entry_bytes(const std::vector<domain::effect>& effects) {
  uint64_t bytes = 0;
  for (auto& effect : effects) {
    if (auto added = std::get_if<domain::append>(&effect)) {
      for (auto& message : added->messages)
        bytes += 96 + message.payload.view.size() +
                 message.transaction_id.size() + message.headers.size();
    } else if (auto kv = std::get_if<domain::put_kv>(&effect)) {
      bytes += 96 + kv->value.view.size() + kv->key.size();
    } else if (auto put = std::get_if<domain::put_timer>(&effect)) {
      bytes += 128 + put->timer.payload.view.size() + put->timer.headers.size();
    } else {
      bytes += 128;
    }
  }
  return bytes;
}

bool exceeds_entry_limit(const group_context& context,
                         const std::vector<domain::effect>& effects,
                         uint64_t entry_bytes) {
  const auto bytes_max = context.limits.max_entry_bytes;
  return entry_bytes > bytes_max ||
         (context.level() >= feature::request_limits &&
          dead_letters_exceed(*context.store, effects, bytes_max));
}

domain::reply entry_too_large(const transaction_state& state) {
  constexpr auto message =
    "the planned entry is over QUEEN_RAFT_ENTRY_MAX_BYTES";
  if (!state.transaction())
    return error{errc::payload_too_large, message};
  domain::transaction_reply reply;
  reply.reason = domain::abort_reason::too_large;
  reply.error = message;
  return reply;
}

error majority_full_error() {
  return {errc::storage_full,
          "a follower that the majority needs has no disk space for this "
          "write; free space, or start the members that are down"};
}

class transaction_impl : public direct_receiver {
public:
  transaction_impl(transaction_actor::pointer self, context_ptr context,
                   std::weak_ptr<transaction_pool> pool,
                   std::shared_ptr<recent_transactions> recent,
                   dispatch_table_ptr table)
    : direct_receiver(std::move(table), self), self_(self),
      context_(std::move(context)), pool_(std::move(pool)),
      recent_(std::move(recent)) {}

  using direct_receiver::take;
  void take(begin_transaction& message) override;
  void take(vote& received) override;
  void take(const applied& notification) override;
  void take(end_series& message) override;
  void on_pause();
  void on_stall_check(uint64_t decided_then);
  actor_status inspect(bool detailed) const;

private:
  struct open_transaction {
    std::shared_ptr<transaction_plan> plan;
    transaction_state state;
    int64_t started_us = 0;
    bool replied = false;

    bool explains() const {
      return state.transaction() && state.transaction()->explain;
    }
  };
  struct series {
    step_reply_budget budget;
    std::optional<end_series> end = std::nullopt;
    std::vector<released_partition> released = {};
    sync_hold_ptr hold = nullptr;
    bool was_paused = false;
  };

  open_transaction& find(sequence_number sequence);
  void advance();
  void decide(open_transaction& open);
  bool fits_reply(const open_transaction& open);
  void commit(open_transaction& open, std::vector<domain::effect> effects);
  void record_releases(const domain::log_entry& entry,
                       std::vector<domain::partition_id> refilled);
  void abort(const open_transaction& open);
  domain::time_us result_expiry(const open_transaction& open) const;
  sync_hold_ptr series_hold();
  void schedule_stall_check();
  void reply(open_transaction& open, domain::reply&& result);
  void record_if_notable(const open_transaction& open,
                         const domain::transaction_reply& result) const;

  transaction_actor::pointer self_;
  context_ptr context_;
  std::weak_ptr<transaction_pool> pool_;
  std::shared_ptr<recent_transactions> recent_;
  std::vector<open_transaction> open_; // by sequence
  size_t next_to_decide_ = 0, replied_ = 0;
  std::optional<series> series_; // until all of it is decided
  uint64_t decided_total_ = 0;
  bool stall_check_pending_ = false;
};

// -- messages -----------------------------------------------------------------

void transaction_impl::take(begin_transaction& message) {
  auto& plan = *message.plan;
  ENSURE(open_.empty() || (plan.in_series && series_ && !series_->end));
  if (plan.in_series && !series_)
    series_ = series{step_reply_budget{context_->limits}};
  transaction_state state{plan.command, std::move(plan.participants),
                          std::move(plan.preamble)};
  open_.push_back(
    {std::move(message.plan), std::move(state), context_->env->steady_us()});
}

void transaction_impl::take(vote& received) {
  auto& open = find(received.sequence);
  context_->status->votes.count(open.state.participants()[received.slot].kind,
                                received.reason == domain::abort_reason::none);
  auto took_us =
    open.explains() ? context_->env->steady_us() - open.started_us : 0;
  open.state.add(std::move(received), took_us);
  advance();
}

void transaction_impl::take(const applied& notification) {
  for (auto& item : notification.items) {
    auto& open = find(item.sequence);
    reply(open, open.state.reply(item.entry.get()));
  }
  advance();
}

void transaction_impl::on_pause() {
  ENSURE(series_.has_value());
  series_->was_paused = true;
  advance();
}

void transaction_impl::take(end_series& message) {
  ENSURE(series_.has_value());
  series_->end = std::move(message);
  advance();
}

transaction_impl::open_transaction&
transaction_impl::find(sequence_number sequence) {
  auto found = std::lower_bound(open_.begin(), open_.end(), sequence,
                                [](auto& open, sequence_number wanted) {
                                  return open.plan->sequence < wanted;
                                });
  ENSURE(found != open_.end() && found->plan->sequence == sequence);
  return *found;
}

// Decides what can be decided in order, and returns to the pool when done.
void transaction_impl::advance() {
  while (next_to_decide_ < open_.size() &&
         open_[next_to_decide_].state.has_all_votes()) {
    ++decided_total_;
    decide(open_[next_to_decide_++]);
  }
  if (series_ && series_->end && next_to_decide_ == open_.size()) {
    if (auto& end = *series_->end; end.listener)
      self_->send(end.listener, series_decided{context_->epoch, end.id,
                                               std::move(series_->released),
                                               std::move(series_->hold)});
    series_.reset();
  }
  if (series_)
    return schedule_stall_check();
  if (replied_ < open_.size())
    return;
  constexpr size_t kept_capacity_max = 16;
  if (open_.capacity() > kept_capacity_max)
    open_ = std::vector<open_transaction>{};
  open_.clear();
  next_to_decide_ = replied_ = 0;
  auto pool = pool_.lock();
  if (!pool || !pool->put(self_))
    self_->send(self_, passivate{});
}

// -- the decision -------------------------------------------------------------

void transaction_impl::decide(open_transaction& open) {
  auto decision = open.state.decide();
  // A timer that is too large to fire must still record that failure.
  const auto* command = open.state.transaction();
  const auto bytes = estimated_entry_bytes(decision.effects);
  const bool too_large =
    !open.explains() && !(command && command->failed_fire) &&
    exceeds_entry_limit(*context_, decision.effects, bytes);
  const bool over_budget = decision.commit && !too_large && !fits_reply(open);
  const bool writes =
    !decision.effects.empty() && !too_large && !over_budget && !open.explains();
  const bool lacks_space = writes && decision.commit && command &&
                           domain::grows(*command) &&
                           !context_->status->allowance.take(bytes);
  if (writes && !lacks_space)
    return commit(open, std::move(decision.effects));
  abort(open);
  if (too_large) {
    reply(open, entry_too_large(open.state));
  } else if (lacks_space) {
    reply(open, majority_full_error());
  } else if (over_budget) {
    reply(open, step_reply_budget::exceeded());
  } else if (decision.on_planned || context_->clustered()) {
    // The votes may rest on writes that are not durable yet, or on the state of
    // a deposed leader.
    self_->send(context_->raft,
                read_barrier{context_->epoch,
                             notifying(self_, open.plan->sequence),
                             series_hold() != nullptr});
  } else {
    reply(open, open.state.reply(nullptr));
  }
}

bool transaction_impl::fits_reply(const open_transaction& open) {
  if (!series_)
    return true;
  uint64_t bytes = 0;
  for (size_t slot = 0; slot < open.state.participants().size(); ++slot)
    bytes += value_bytes(open.state.vote_of(slot).kv);
  return series_->budget.take(bytes);
}

void transaction_impl::commit(open_transaction& open,
                              std::vector<domain::effect> effects) {
  const auto& plan = *open.plan;
  auto entry = std::make_shared<domain::log_entry>();
  // A seek can also rewind messages that were pushed while it was prepared, and
  // its stamp must not precede them; see workflow_rewinds.hpp.
  entry->stamp = std::holds_alternative<move_group_ptr>(plan.command)
                   ? std::max(plan.now, context_->now())
                   : plan.now;
  entry->effects = std::move(effects);
  if (auto command = open.state.transaction()) {
    entry->request_id = command->log_id();
    // In a cluster, the request may be resent to the next leader.
    if (context_->clustered() || command->fingerprint != 0)
      entry->effects.emplace_back(open.state.outcome(result_expiry(open)));
  } else if (plan.record_reply) {
    plan.record_reply(entry->effects, open.state.reply(nullptr));
  }
  entry->principal = principal_of(plan.command);
  encrypt_entry(*entry, *context_);
  if (series_)
    record_releases(*entry, std::move(open.plan->refilled));
  auto hold = series_hold();
  auto waiting = notifying(self_, open.plan->sequence);
  waiting->participants.reserve(plan.actors.size());
  for (size_t slot = 0; slot < plan.actors.size(); ++slot) {
    if (plan.actors[slot])
      waiting->participants.push_back({plan.sequence, plan.actors[slot]});
    if (!hold && open.state.vote_of(slot).on_commit == commit_notice::sync_hold)
      hold = std::make_shared<sync_hold>(context_->raft);
  }
  // Proposed first, so that whatever builds on the decision is logged after it.
  self_->send(context_->raft, propose{context_->epoch, entry,
                                      std::move(waiting), hold != nullptr});
  for (size_t slot = 0; slot < plan.actors.size(); ++slot) {
    const auto& voted = open.state.vote_of(slot);
    if (voted.on_commit == commit_notice::none)
      continue;
    decided notice{plan.sequence, true};
    if (voted.on_commit >= commit_notice::entry) {
      notice.entry = entry;
      notice.first_effect = voted.first_effect;
      notice.effect_count = voted.effect_count;
    }
    if (voted.on_commit >= commit_notice::sync_hold)
      notice.hold = hold;
    send_or_call(dispatch_table(), self_, plan.actors[slot], std::move(notice));
  }
}

void transaction_impl::record_releases(
  const domain::log_entry& entry, std::vector<domain::partition_id> refilled) {
  std::sort(refilled.begin(), refilled.end());
  for (auto& effect : entry.effects)
    if (auto put = std::get_if<domain::put_cursor>(&effect);
        put && put->cursor.lease_id.nil())
      series_->released.push_back(
        {put->partition, put->group, put->cursor.cursor, put->closed_lease,
         std::binary_search(refilled.begin(), refilled.end(), put->partition)});
}

void transaction_impl::abort(const open_transaction& open) {
  for (auto& actor : open.plan->actors)
    if (actor)
      self_->send(actor, decided{open.plan->sequence, false});
}

domain::time_us
transaction_impl::result_expiry(const open_transaction& open) const {
  const auto window_us = context_->limits.idempotency_window_us;
  return window_us > outcomes::kept_us ? open.plan->now + window_us : 0;
}

// -- holding back the sync ----------------------------------------------------

/// For the transaction that is being decided. Null if nothing can follow it.
sync_hold_ptr transaction_impl::series_hold() {
  if (!series_)
    return nullptr;
  if (series_->end && !series_->end->listener &&
      next_to_decide_ == open_.size())
    return nullptr;
  if (!series_->hold)
    series_->hold = std::make_shared<sync_hold>(context_->raft);
  return series_->hold;
}

// A timer wakes the clock's thread, so none is set while steps are still being
// launched: most series are decided by the time that they end.
void transaction_impl::schedule_stall_check() {
  if (series_->hold && (series_->end || series_->was_paused) &&
      !std::exchange(stall_check_pending_, true))
    self_->delayed_send(self_, series_stall_timeout,
                        wake{static_cast<int64_t>(decided_total_)});
}

void transaction_impl::on_stall_check(uint64_t decided_then) {
  stall_check_pending_ = false;
  if (!series_)
    return;
  if (decided_then == decided_total_)
    series_->hold.reset();
  schedule_stall_check();
}

// -- replies ------------------------------------------------------------------

void transaction_impl::reply(open_transaction& open, domain::reply&& result) {
  if (auto done = std::get_if<domain::transaction_reply>(&result))
    record_if_notable(open, *done);
  open.replied = true;
  ++replied_;
  open.plan->pins.clear();
  open.plan->client(std::move(result));
}

void transaction_impl::record_if_notable(
  const open_transaction& open, const domain::transaction_reply& result) const {
  const auto took_us = context_->env->steady_us() - open.started_us;
  if (open.explains() ||
      !recent_transactions::qualifies(result.reason, took_us))
    return;
  const auto& command = *open.state.transaction();
  recent_->add({open.plan->sequence, command.request_id, command.tenant,
                command.kind, open.plan->now, took_us, result.reason,
                result.error, open.state.participants().size(),
                open.state.votes(recent_transactions::votes_max)});
}

// Reports the oldest transaction that has no reply yet.
actor_status transaction_impl::inspect(bool detailed) const {
  actor_status status;
  auto oldest = std::find_if(open_.begin(), open_.end(),
                             [](auto& open) { return !open.replied; });
  status.active = !open_.empty();
  if (oldest == open_.end())
    return status;
  status.active_at = oldest->plan->now;
  if (!detailed)
    return status;
  const auto took_us = context_->env->steady_us() - oldest->started_us;
  status.state.number("call", oldest->plan->sequence)
    .time("beganAt", oldest->plan->now)
    .number("tookUs", static_cast<uint64_t>(took_us));
  if (auto command = oldest->state.transaction())
    status.state.id("requestId", command->request_id);
  status.state.number("participants", oldest->state.participants().size())
    .list("votes", oldest->state.inspect_votes(inspection_fields::list_max));
  return status;
}

} // namespace

sync_hold::~sync_hold() {
  caf::anon_send(raft_, release_sync{});
}

transaction_actor transaction_pool::take() {
  const std::lock_guard lock{mutex_};
  if (idle_.empty())
    return {};
  auto actor = std::move(idle_.back());
  idle_.pop_back();
  return actor;
}

bool transaction_pool::put(transaction_actor idle) {
  // As many as a busy node has in flight; any more came with a burst.
  constexpr size_t idle_max = 1024;
  const std::lock_guard lock{mutex_};
  if (idle_.size() >= idle_max)
    return false;
  idle_.push_back(std::move(idle));
  return true;
}

transaction_actor::behavior_type
transaction_behavior(transaction_actor::pointer self, context_ptr context,
                     std::weak_ptr<transaction_pool> pool,
                     std::shared_ptr<recent_transactions> recent,
                     dispatch_table_ptr table) {
  auto impl = std::make_shared<transaction_impl>(
    self, std::move(context), std::move(pool), std::move(recent),
    std::move(table));
  enable_inspection(self, impl.get());
  return {
    [impl](vote& received) { impl->take(received); },
    [impl](const applied& notification) { impl->take(notification); },
    [impl](begin_transaction& message) { impl->take(message); },
    [impl](end_series& message) { impl->take(message); },
    [impl](const pause_series&) { impl->on_pause(); },
    [impl](const wake& check) {
      impl->on_stall_check(static_cast<uint64_t>(check.at));
    },
    [self](const passivate&) { self->quit(); },
  };
}

} // namespace queen::actors
