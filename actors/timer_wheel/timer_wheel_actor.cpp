#include "actors/timer_wheel/timer_wheel_actor.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/events.hpp"
#include "actors/protocol/payload_encryption.hpp"
#include "actors/protocol/reservations.hpp"
#include "actors/protocol/stored_queue.hpp"
#include "actors/protocol/vote_on.hpp"
#include "actors/runtime/inspection.hpp"
#include "actors/timer_wheel/cancelled_names.hpp"
#include "actors/timer_wheel/job_duplicates.hpp"
#include "actors/timer_wheel/parked_timers.hpp"
#include "config/ensure.hpp"
#include "config/json/json_writer.hpp"

#include <caf/send.hpp>

#include <algorithm>

namespace queen::actors {

namespace {

constexpr domain::time_us for_ever = 100ll * 365 * 86400 * domain::second_us;
constexpr domain::time_us backoff_max = 60 * domain::second_us;
constexpr uint32_t attempts_max = 5;
// No further timer fires while the payloads in flight have this size. It is
// checked after each round, whose sizes are not known in advance.
constexpr size_t firing_bytes_max = 16 << 20, fires_per_round = 32;

class fire_port : public domain::reply_port {
public:
  explicit fire_port(timer_wheel_actor wheel) : wheel_(std::move(wheel)) {}
  void deliver(uint64_t fire, domain::reply answer) override {
    caf::anon_send(wheel_, fire_ended{fire, std::move(answer)});
  }

private:
  timer_wheel_actor wheel_;
};

class running_wheel : public direct_receiver {
public:
  running_wheel(timer_wheel_actor::pointer self, context_ptr context,
                tenant_group_handle tenant_group)
    : direct_receiver(
        context->lanes.of_timer_wheel(context->group).dispatch_table, self),
      self_(self), context_(std::move(context)),
      tenant_group_(std::move(tenant_group)),
      // Where time is moved by hand, only what is due needs a step.
      state_(*context_->store, context_->limits.near_timers_max,
             context_->env->manual() ? for_ever
                                     : timer_wheel_state::usual_horizon) {}

  using direct_receiver::take;
  void take(prepare& request) override { asked(std::move(request)); }
  void take(const queen::actors::decided& decision) override {
    decided(decision);
  }
  void take(const applied& notification) override { on_applied(notification); }

  void turn();
  void asked(prepare&& b);
  void decided(const queen::actors::decided& d);
  void on_applied(const applied& a);
  void wake(domain::time_us requested);
  void on_space_changed() {
    parked_.on_space_changed();
    turn();
  }
  void ended(const fire_ended& what);
  actor_status inspect(bool whole) const;

private:
  struct fire {
    timer_ref which;
    domain::uuid message_id;
    domain::time_us due = 0;
    bool was_parked = false;
    size_t payload_bytes = 0;
  };

  void log_missed_jobs(const prepare& request,
                       const std::vector<domain::timer_result>& results) const;
  void log_renamed_jobs(const prepare& request,
                        const std::vector<domain::timer_result>& results) const;
  void mark_cancelled_jobs(const prepare& request,
                           timer_wheel_state::decision& verdict) const;
  /// How many timers the next round may fire.
  size_t free_fires() const;
  void fire_due(domain::time_us now);
  bool start_fire(const timer_ref& which, bool was_parked = false);
  /// Returns true if it has stopped early to let other actors run.
  bool release_parked(domain::time_us now);
  domain::transaction transaction_for(const fire& subject) const;
  void submit_own(domain::transaction command, domain::reply_to client);
  /// Returns the transaction if it needs its timers no longer; the caller
  /// releases them.
  std::optional<sequence_number> judge(const prepare& b);
  std::optional<domain::timer_record>
  timer_to_mark(const domain::transaction& command) const;
  timer_wheel_state::decision
  record_failure(const domain::transaction& command) const;
  void leave(sequence_number call);

  timer_wheel_actor::pointer self_;
  context_ptr context_;
  tenant_group_handle tenant_group_;
  timer_wheel_state state_;
  parked_timers parked_{*context_->store};
  reservations<uint64_t, prepare> timers_;
  std::map<uint64_t, fire> fires_; // in flight
  size_t firing_bytes_ = 0;        // of their payloads
  std::shared_ptr<fire_port> port_;
  uint64_t last_fire_ = 0;
  const size_t fires_max_ = context_->limits.slices.timer_fires;
  domain::time_us armed_at_ = 0;
};

// -- schedules, cancels, fires ------------------------------------------------

void running_wheel::asked(prepare&& b) {
  auto call = b.sequence;
  auto timers = timers_of(b.transaction(), b.items);
  if (auto now = timers_.enter(call, std::move(timers), std::move(b)))
    if (auto finished = judge(*now))
      leave(*finished);
}

// A step's handler has returned by now, so it cannot see the status `absent`.
void running_wheel::log_missed_jobs(
  const prepare& request,
  const std::vector<domain::timer_result>& results) const {
  const auto& call = request.transaction();
  if (call.acks.empty() || call.job)
    return;
  for (size_t i = 0; i < results.size(); ++i) {
    const auto& op = call.timers[request.items[i]];
    if (op.kind == domain::timer_op_kind::cancel &&
        results[i].status == domain::timer_status::absent &&
        misses_due_job(*context_->store, call.tenant, op))
      context_->notice(
        "queue " + json_writer{}.text(op.queue).take() + ", job " +
        json_writer{}.text(op.timer_key).take() +
        ": a step cancels its timer too late; unless the job has "
        "finished, stop it with \"queenctl job cancel\"");
  }
}

// A job that schedules its next run under its own id gets here after a replay.
void running_wheel::log_renamed_jobs(
  const prepare& request,
  const std::vector<domain::timer_result>& results) const {
  for (size_t i = 0; i < results.size(); ++i) {
    const auto& op = request.transaction().timers[request.items[i]];
    if (results[i].status == domain::timer_status::scheduled &&
        op.txn.starts_with("dlq:") && domain::parse_uuid(op.txn.substr(4)))
      context_->notice(
        "queue " + json_writer{}.text(op.queue).take() + ", job " +
        json_writer{}.text(op.timer_key).take() +
        ": scheduled under the id of a replayed dead letter, so cancelling "
        "the original name will not stop it; use replayOf.transactionId");
  }
}

void running_wheel::mark_cancelled_jobs(
  const prepare& request, timer_wheel_state::decision& verdict) const {
  const auto& call = request.transaction();
  // The cancellation of a job that has messages carries its own mark.
  if (call.job)
    return;
  for (size_t i = 0; i < verdict.results.size(); ++i) {
    const auto& op = call.timers[request.items[i]];
    const auto& result = verdict.results[i];
    if (!op.fire && result.status == domain::timer_status::cancelled &&
        names_job(op.timer_key, result.txn))
      verdict.effects.emplace_back(
        events::to_effect(mark_cancelled_name(*context_->store, call.tenant,
                                              op.queue, op.timer_key),
                          call.tenant, request.now, 0));
  }
}

std::optional<sequence_number> running_wheel::judge(const prepare& b) {
  ENSURE(timers_.contains(b.sequence));
  auto verdict =
    b.transaction().failed_fire
      ? record_failure(b.transaction())
      : state_.evaluate(b.transaction(), b.items, b.now,
                        context_->clock_lag_us(), context_->level());
  if (b.options.encryption_enabled && !verdict.effects.empty())
    if (auto sealed = encrypt_payloads(verdict.effects, *context_); !sealed) {
      verdict = {};
      verdict.reason = domain::abort_reason::internal;
      verdict.error = sealed.reason().detail;
    }
  mark_cancelled_jobs(b, verdict);
  log_missed_jobs(b, verdict.results);
  log_renamed_jobs(b, verdict.results);
  auto out = vote_on(b, verdict);
  out.timers = std::move(verdict.results);
  bool refused = out.reason != domain::abort_reason::none;
  send_or_call(dispatch_table(), self_, b.collector, std::move(out));
  return refused ? std::optional{b.sequence} : std::nullopt;
}

void running_wheel::leave(sequence_number call) {
  timers_.leave(call, [this](const prepare& next) { return judge(next); });
}

void running_wheel::decided(const queen::actors::decided& d) {
  if (!d.committed)
    leave(d.sequence);
}

void running_wheel::on_applied(const applied& a) {
  for (auto& call : a.items) {
    if (call.entry)
      state_.applied(*call.entry);
    leave(call.sequence);
  }
  turn();
}

// -- firing -------------------------------------------------------------------

// The current alarm can ring early while the clock is slewed, and must then be
// set again.
void running_wheel::wake(domain::time_us requested) {
  if (requested != armed_at_ && context_->now() < armed_at_)
    return; // superseded by another alarm
  armed_at_ = 0;
  turn();
}

void running_wheel::turn() {
  if (context_->limits.holds_timers)
    return;
  auto now = context_->now();
  fire_due(now);
  const bool yielded = release_parked(now);
  if (free_fires() == 0)
    return; // the end of one goes on
  auto next = yielded ? now : state_.next_wakeup(now);
  if (armed_at_ != 0 && armed_at_ <= next)
    return;
  armed_at_ = context_->env->manual()
                ? next
                : now + std::clamp<domain::time_us>(next - now, 0, backoff_max);
  wake_at(self_, *context_, armed_at_);
}

size_t running_wheel::free_fires() const {
  return firing_bytes_ < firing_bytes_max
           ? std::min(fires_per_round, fires_max_ - fires_.size())
           : 0;
}

// Timers that do not fire count too, so that one turn is short.
void running_wheel::fire_due(domain::time_us now) {
  auto left = fires_max_ - fires_.size();
  while (const auto count = std::min(left, free_fires())) {
    const auto due = state_.take_due(now, count);
    for (const auto& which : due)
      start_fire(which);
    if (due.size() < count)
      return;
    left -= count;
  }
}

bool running_wheel::release_parked(domain::time_us now) {
  size_t skipped = 0;
  while (free_fires() > 0 && skipped < fires_max_) {
    const auto released = parked_.release(now, free_fires());
    if (released.empty())
      break;
    for (const auto& timer : released)
      if (!start_fire(timer, true)) {
        parked_.on_fired(timer);
        ++skipped;
      }
  }
  return skipped >= fires_max_;
}

domain::transaction running_wheel::transaction_for(const fire& subject) const {
  domain::transaction command;
  // A message that is there already is no failure: the timer is done.
  command.kind = domain::request_kind::timers;
  command.request_id = context_->env->new_uuid();
  command.tenant = subject.which.tenant;
  auto& op = command.timers.emplace_back();
  op.queue = subject.which.queue;
  op.timer_key = subject.which.timer_key;
  op.message_id = subject.message_id;
  return command;
}

void running_wheel::submit_own(domain::transaction command,
                               domain::reply_to client) {
  submit out{{}, context_->epoch};
  out.requests.push_back(
    {std::make_shared<const domain::command>(std::move(command)),
     std::move(client)});
  self_->send(tenant_group_, std::move(out));
}

// A fire is a call like any other: the push and the end of the timer are one
// entry, judged against cancels and dedup on the way. The tenant group adds the
// message: see `with_due_message`.
bool running_wheel::start_fire(const timer_ref& which, bool was_parked) {
  auto record = state_.stored(which);
  if (!record || (!was_parked && parked_.defer(which, record->deliver_at)))
    return false;
  if (!port_)
    port_ = std::make_shared<fire_port>(self_);
  auto now = context_->now();
  fire started{which, record->message_id, record->deliver_at, was_parked,
               record->payload.view.size()};
  auto command = transaction_for(started);
  auto& op = command.timers.front();
  op.fire = true;
  if (record->runs)
    op.next_id = context_->env->new_uuid();
  // Without its time zone, it is for a node that has it.
  if (!after_run(*record, now, op.next_id)) {
    state_.again(which, now + backoff_max);
    return false;
  }
  ENSURE(fires_.size() < fires_max_);
  firing_bytes_ += started.payload_bytes;
  fires_[++last_fire_] = std::move(started);
  submit_own(std::move(command), {port_, last_fire_});
  return true;
}

void running_wheel::ended(const fire_ended& what) {
  auto i = fires_.find(what.fire);
  ENSURE(i != fires_.end()); // every fire gets exactly one reply
  auto fire = std::move(i->second);
  fires_.erase(i);
  firing_bytes_ -= fire.payload_bytes;
  auto reply = std::get_if<domain::transaction_reply>(&what.answer);
  if (fire.was_parked)
    parked_.on_fired(fire.which);
  if (reply && reply->reason == domain::abort_reason::queue_full)
    parked_.park(fire.which, fire.due);
  if (!reply) {
    state_.again(fire.which, context_->now() + domain::second_us);
  } else if (reply->reason == domain::abort_reason::internal) {
    // Another call was faster; what is stored now says when.
    if (auto record = state_.stored(fire.which))
      state_.again(fire.which, record->deliver_at);
  } else if (reply->reason != domain::abort_reason::none) {
    auto command = transaction_for(fire);
    command.timers.front().kind =
      domain::timer_op_kind::cancel; // has no contents
    command.failed_fire =
      std::make_shared<domain::fire_failure>(domain::fire_failure{
        reply->error, reply->reason == domain::abort_reason::queue_full});
    if (timer_to_mark(command))
      submit_own(std::move(command), {});
  } else if (!reply->pushes.empty() && !reply->pushes[0].duplicate) {
    context_->status->own_pushes.add(fire.which.tenant, fire.which.queue);
  } else if (!reply->pushes.empty()) {
    context_->notice("queue " + json_writer{}.text(fire.which.queue).take() +
                     ", timer " +
                     json_writer{}.text(fire.which.timer_key).take() +
                     ": its message was dropped, because the partition has its "
                     "transactionId within the dedup window");
  }
  turn();
}

std::optional<domain::timer_record>
running_wheel::timer_to_mark(const domain::transaction& command) const {
  const auto& op = command.timers.front();
  auto record = state_.stored({command.tenant, op.queue, op.timer_key});
  if (!record || record->message_id != op.message_id)
    return std::nullopt; // cancelled or scheduled again meanwhile
  // A parked timer is written once, to show why it is late.
  if (command.failed_fire->queue_full &&
      record->last_error == command.failed_fire->error)
    return std::nullopt;
  return record;
}

// Counts the attempt in the timer itself, so that it survives the node; after
// the last one the timer becomes a dead letter of its queue.
timer_wheel_state::decision
running_wheel::record_failure(const domain::transaction& command) const {
  timer_wheel_state::decision out;
  out.results.emplace_back();
  auto record = timer_to_mark(command);
  if (!record)
    return out;
  const auto& failure = *command.failed_fire;
  auto now = context_->now();
  auto next = after_run(*record, now, context_->env->new_uuid());
  ++record->attempts;
  record->last_error = failure.error;
  const timer_ref which{command.tenant, record->queue, record->timer_key};
  auto queue = find_queue_id(*context_->store, which.tenant, which.queue);
  auto& effects = out.effects;
  if (record->attempts >= attempts_max && queue != 0 && !failure.queue_full) {
    domain::file_timer_dead_letter letter;
    letter.tenant = which.tenant;
    letter.id = context_->env->new_uuid();
    letter.queue = queue;
    letter.timer = std::move(*record);
    if (auto& runs = letter.timer.runs) {
      letter.timer.txn =
        domain::run_transaction_id(letter.timer.txn, runs->due);
      runs.reset();
    }
    effects.push_back(std::move(letter));
    if (next && *next)
      effects.push_back(domain::put_timer{which.tenant, std::move(**next)});
  } else {
    auto shift = std::min<uint32_t>(record->attempts - 1, 6);
    if (!failure.queue_full)
      record->deliver_at =
        now + std::min(backoff_max, domain::second_us << shift);
    effects.push_back(domain::put_timer{which.tenant, std::move(*record)});
  }
  return out;
}

actor_status running_wheel::inspect(bool whole) const {
  actor_status out;
  out.active = !fires_.empty() || !timers_.empty();
  if (whole)
    out.state.number("inMemory", state_.near())
      .list("dueNext", state_.due_next(inspection_fields::list_max))
      .time("looksAgainAt", armed_at_)
      .number("firing", fires_.size())
      .number("calls", timers_.size())
      .list("reservedFor", inspect_reservations(timers_));
  return out;
}

} // namespace

timer_wheel_actor::behavior_type timer_wheel(timer_wheel_actor::pointer self,
                                             context_ptr context,
                                             tenant_group_handle tenant_group) {
  auto run = std::make_shared<running_wheel>(self, std::move(context),
                                             std::move(tenant_group));
  self->send(self, wake{});
  enable_inspection(self, run.get());
  return {
    [run](prepare& b) { run->asked(std::move(b)); },
    [run](const decided& d) { run->decided(d); },
    [run](const applied& a) { run->on_applied(a); },
    [run](const wake& alarm) { run->wake(alarm.at); },
    [run](const queue_space_changed&) { run->on_space_changed(); },
    [run](const fire_ended& what) { run->ended(what); },
  };
}

} // namespace queen::actors
