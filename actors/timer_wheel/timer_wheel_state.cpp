#include "actors/timer_wheel/timer_wheel_state.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/meta_rows.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/runtime/slew.hpp"
#include "actors/timer_wheel/job_duplicates.hpp"
#include "config/ensure.hpp"

#include <algorithm>

namespace queen::actors {

using namespace domain;

namespace {

std::string too_long(const timer_op& op) {
  if (std::max({op.queue.size(), op.timer_key.size(), op.partition.size()}) <=
      name_bytes_max)
    return {};
  return "a queue, partition or timer key is over " +
         std::to_string(name_bytes_max) + " bytes";
}

/// None: it would never run.
std::optional<timer_record> planned(const timer_op& op, time_us now,
                                    time_us clock_lag_us) {
  const auto delay_us = padded(op.delay_us, clock_lag_us);
  timer_record out;
  out.queue = op.queue;
  out.timer_key = op.timer_key;
  out.partition = op.partition;
  out.message_id = op.message_id;
  out.txn = op.txn.empty() ? to_string(op.message_id) : op.txn;
  out.deliver_at = now + delay_us;
  out.created_at = now;
  out.payload = op.payload;
  out.headers = op.headers;
  if (op.recurs) {
    auto first = first_run(*op.recurs, now, delay_us);
    if (!first || !*first)
      return std::nullopt;
    out.deliver_at = **first;
    out.runs = timer_runs{*op.recurs, 1, out.deliver_at};
  }
  return out;
}

/// What `ensure` makes of a stored timer with the same rule: the declared
/// contents at the stored next run. None: it has to be scheduled anew.
std::optional<timer_record> ensured(const timer_op& op, timer_record timer,
                                    format_level level) {
  // A repeated delayed push is a duplicate, so it changes nothing.
  if (level >= feature::nothing_ignored && !op.recurs && !timer.runs &&
      op.txn == timer.txn &&
      op.timer_key == job_partition(op.partition, op.txn))
    return timer;
  if (op.recurs.has_value() != timer.runs.has_value())
    return std::nullopt;
  if (op.recurs && timer.runs) {
    if (!same_rule(*op.recurs, timer.runs->rule))
      return std::nullopt;
    timer.runs->rule = *op.recurs;
    if (!is_within_limits(*timer.runs))
      return std::nullopt;
  }
  if (!op.txn.empty() && op.txn != to_string(op.message_id)) // not minted
    timer.txn = op.txn;
  timer.partition = op.partition;
  timer.payload = op.payload;
  timer.headers = op.headers;
  return timer;
}

/// `after_run`, except that a skipped run does not count as one.
result<std::optional<timer_record>>
after_fire(const timer_op& op, timer_record timer, time_us now) {
  if (op.skip && timer.runs)
    --timer.runs->run;
  return after_run(timer, now, op.next_id);
}

/// The history that a restore lost may have delivered the oldest missed run, so
/// the run that stands for all of them takes the time of the latest one.
std::optional<time_us> catch_up_after_restore(const persistence::store& store,
                                              const timer_record& timer,
                                              time_us now) {
  if (!timer.runs || timer.runs->rule.catches_up ||
      timer.runs->rule.skips_missed)
    return std::nullopt;
  auto restored_at = read_row<uint64_t>(store, key::meta(restored_at_row));
  if (!restored_at) // below level 10, only the first version has that time
    restored_at = read_row<uint64_t>(store, key::meta(versions_from_row));
  if (static_cast<uint64_t>(timer.runs->due) >= restored_at.value_or(0))
    return std::nullopt;
  // If the rule cannot be evaluated, the wheel rejects the fire.
  const auto latest = latest_due(*timer.runs, now);
  return latest && *latest != timer.runs->due ? std::optional{*latest}
                                              : std::nullopt;
}

} // namespace

std::optional<timer_record> read_timer(const persistence::store& from,
                                       const timer_ref& which) {
  return read_row<timer_record>(
    from, key::timer(which.tenant, which.queue, which.timer_key));
}

// -- runs ---------------------------------------------------------------------

result<std::optional<timer_record>>
after_run(const timer_record& timer, time_us now, const uuid& message_id) {
  if (!timer.runs)
    return std::optional<timer_record>{};
  auto next = next_run(*timer.runs, now);
  if (!next)
    return next.reason();
  if (!*next)
    return std::optional<timer_record>{};
  auto out = timer;
  out.runs = **next;
  out.deliver_at = out.runs->due;
  out.message_id = message_id;
  out.attempts = 0;
  out.last_error.clear();
  return std::optional{std::move(out)};
}

void add_fire(transaction& call, const timer_record& timer, timer_op op,
              time_us now) {
  push_item item;
  item.queue = timer.queue;
  item.partition = timer.partition;
  item.transaction_id = timer.txn;
  item.message_id = timer.message_id;
  if (timer.runs)
    item.transaction_id =
      run_transaction_id(timer.txn, op.manual ? now : timer.runs->due);
  if (timer.runs && op.manual)
    item.message_id = op.next_id;
  item.payload = timer.payload;
  item.headers = timer.headers;
  op.txn = item.transaction_id;
  op.skip = !op.manual && timer.runs && is_missed(*timer.runs, now);
  if (!op.skip)
    call.pushes.push_back(std::move(item));
  op.queue = timer.queue;
  op.timer_key = timer.timer_key;
  op.message_id = timer.message_id;
  op.fire = true;
  call.timers.push_back(std::move(op));
}

std::shared_ptr<const transaction>
with_due_message(const transaction& request, const persistence::store& store,
                 time_us now) {
  if (request.timers.empty() || !request.timers.front().fire ||
      request.timers.front().manual)
    return nullptr;
  const auto& op = request.timers.front();
  auto out = std::make_shared<transaction>(request);
  const auto timer =
    read_timer(store, {request.tenant, op.queue, op.timer_key});
  if (timer && timer->message_id == op.message_id) {
    out->timers.clear();
    add_fire(*out, *timer, op, now);
    if (const auto due = catch_up_after_restore(store, *timer, now)) {
      auto& message = out->pushes.back();
      message.transaction_id = run_transaction_id(timer->txn, *due);
      message.message_id = request.request_id;
    }
  } else {
    // The wheel rejects this. A push would have planned a deleted queue again.
    out->timers.front().message_id = request.request_id;
  }
  return out;
}

uint64_t reservation_of(const uuid& tenant, std::string_view queue,
                        std::string_view timer_key) {
  return id_hash({reinterpret_cast<const char*>(tenant.bytes.data()),
                  tenant.bytes.size()}) ^
         id_hash(queue, timer_key);
}

key_hashes timers_of(const transaction& call, const item_list& items) {
  key_hashes out;
  for (auto item : items)
    out.push_back(reservation_of(call.tenant, call.timers[item].queue,
                                 call.timers[item].timer_key));
  return out;
}

std::optional<timer_record>
timer_wheel_state::stored(const timer_ref& which) const {
  return read_timer(store_, which);
}

// -- what calls want ----------------------------------------------------------

// By hand, a timer that recurs has an extra run, and stays as it is.
timer_wheel_state::decision
timer_wheel_state::fire(const timer_op& op,
                        const std::optional<timer_record>& there,
                        const uuid& tenant, time_us now) const {
  decision out;
  timer_result result;
  if (!there && op.manual && op.message_id.nil()) {
    out.results.push_back(std::move(result));
    return out;
  }
  if (!there || there->message_id != op.message_id ||
      (there->deliver_at > now && !op.manual)) {
    out.reason = abort_reason::internal;
    out.error = "the timer has changed meanwhile";
    return out;
  }
  // Only a manual fire has a client that reads the status.
  result.status = op.manual ? timer_status::fired : timer_status::cancelled;
  result.txn = there->txn;
  result.message_id = there->message_id;
  if (op.manual && there->runs) {
    result.txn = op.txn;
    result.message_id = op.next_id;
  } else if (auto next = after_fire(op, *there, now); !next) {
    out.reason = abort_reason::internal;
    out.error = next.reason().detail;
  } else if (*next) {
    out.effects.push_back(put_timer{tenant, std::move(**next)});
  } else {
    out.effects.push_back(erase_timer{tenant, op.queue, op.timer_key});
  }
  if (out.reason == abort_reason::none)
    out.results.push_back(std::move(result));
  return out;
}

timer_wheel_state::decision
timer_wheel_state::evaluate(const transaction& call, const item_list& items,
                            time_us now, time_us clock_lag_us,
                            format_level level) const {
  decision out;
  for (auto item : items) {
    auto refuse = [&out, item](abort_reason reason, std::string error) {
      out = {};
      out.reason = reason;
      out.failed_item = item;
      out.error = std::move(error);
      return out;
    };
    auto& op = call.timers[item];
    auto there = read_row<timer_record>(
      store_, key::timer(call.tenant, op.queue, op.timer_key));
    timer_result result;
    if (op.fire) {
      auto fired = fire(op, there, call.tenant, now);
      if (fired.reason != abort_reason::none)
        return refuse(fired.reason, std::move(fired.error));
      std::move(fired.effects.begin(), fired.effects.end(),
                std::back_inserter(out.effects));
      result = std::move(fired.results.front());
    } else if (op.kind == timer_op_kind::cancel) {
      result.txn = op.txn;
      if (there) {
        result.status = timer_status::cancelled;
        result.txn = there->txn;
        out.effects.push_back(erase_timer{call.tenant, op.queue, op.timer_key});
      }
    } else if (is_repeated_schedule(store_, call.tenant, op, there.has_value(),
                                    now)) {
      result = there
                 ? timer_result{timer_status::kept, there->txn,
                                there->message_id, there->deliver_at}
                 : timer_result{timer_status::kept, op.txn, op.message_id, now};
    } else {
      if (op.beyond_horizon)
        return refuse(abort_reason::timer_horizon_exceeded,
                      "timer '" + op.timer_key + "' is beyond the horizon");
      if (op.payload_too_large)
        return refuse(abort_reason::payload_too_large,
                      "the payload of timer '" + op.timer_key +
                        "' is over its ceiling");
      if (auto wrong = too_long(op); !wrong.empty())
        return refuse(abort_reason::name_too_long, wrong);
      if (there && there->partition != op.partition &&
          level >= feature::lossless_groups)
        return refuse(abort_reason::timer_conflict,
                      "timer '" + op.timer_key + "' belongs to partition '" +
                        there->partition + "', not '" + op.partition +
                        "'. All partitions of a queue share its timer keys: "
                        "put the partition in the key, or cancel the timer "
                        "first to move it");
      if (auto pushed = op.ensure && !there
                          ? find_pushed_job(store_, call, op, now)
                          : std::nullopt) {
        out.results.push_back(std::move(*pushed));
        continue;
      }
      auto record =
        op.ensure && there ? ensured(op, *there, level) : std::nullopt;
      result.status = record  ? timer_status::kept
                      : there ? timer_status::rescheduled
                              : timer_status::scheduled;
      if (!record)
        record = planned(op, now, clock_lag_us);
      if (!record)
        return refuse(abort_reason::timer_horizon_exceeded,
                      "timer '" + op.timer_key + "' has no run before its end");
      result.txn = record->txn;
      result.message_id = record->message_id;
      result.deliver_at = record->deliver_at;
      auto mark = mark_schedule(store_, call.tenant, op, *record, now);
      out.effects.push_back(put_timer{call.tenant, std::move(*record)});
      if (mark)
        out.effects.push_back(std::move(*mark));
    }
    out.results.push_back(std::move(result));
  }
  return out;
}

// -- the near part ------------------------------------------------------------

void timer_wheel_state::forget(const timer_ref& which) {
  auto i = near_.find(which);
  if (i == near_.end())
    return;
  due_.erase({i->second, which});
  near_.erase(i);
}

void timer_wheel_state::set(const timer_ref& which, time_us due) {
  forget(which);
  near_[which] = due;
  due_.insert({due, which});
  ENSURE(due_.size() == near_.size());
}

void timer_wheel_state::on_changed(const applied_timer& timer) {
  const auto& [tenant, queue, timer_key, due] = timer;
  if (due == read_until_)
    resume_key_ = std::min(resume_key_,
                           key::timer_due(due, tenant, queue, timer_key).str());
  if (due != 0 && due < read_until_)
    set({tenant, queue, timer_key}, due);
  else if (!near_.empty())
    forget({tenant, queue, timer_key});
}

void timer_wheel_state::applied(const applied_entry& entry) {
  for (const auto& timer : entry.timers)
    on_changed(timer);
  shed();
}

void timer_wheel_state::shed() {
  while (due_.size() > near_max_) {
    auto last = std::prev(due_.end());
    read_until_ = std::min(read_until_, last->first);
    auto which = last->second;
    // A retry is due later than its index row says.
    if (const auto timer = stored(which))
      read_until_ = std::min(read_until_, timer->deliver_at);
    resume_key_.clear();
    forget(which);
  }
}

void timer_wheel_state::read_on(time_us now) {
  auto until = now + horizon_;
  if (read_until_ > now || due_.size() >= near_max_)
    return;
  // The bound keeps the scan off the tombstones of later, cancelled timers.
  const auto from =
    std::max(key::timers_due_from(read_until_), std::exchange(resume_key_, {}));
  auto rows = store_.scan(from, key::timers_due_from(until));
  for (rows->seek(from); rows->valid(); rows->next()) {
    time_us due = 0;
    timer_ref which;
    if (!key::parse_timer_due(rows->key(), due, which.tenant, which.queue,
                              which.timer_key))
      continue;
    if (due_.size() >= near_max_) {
      until = due; // itself and what follows is read later
      resume_key_ = rows->key();
      break;
    }
    if (!near_.count(which))
      set(which, due);
  }
  read_until_ = std::max(read_until_, until);
}

std::vector<timer_ref> timer_wheel_state::take_due(time_us now, size_t count) {
  read_on(now);
  std::vector<timer_ref> out;
  for (; count > 0 && !due_.empty() && due_.begin()->first <= now; --count) {
    auto [due, which] = *due_.begin();
    forget(which);
    // The time may be that of a stale index entry: see deleted_timers.hpp.
    if (const auto timer = stored(which); timer && timer->deliver_at > due)
      on_changed(
        {which.tenant, which.queue, which.timer_key, timer->deliver_at});
    else
      out.push_back(std::move(which));
  }
  return out;
}

void timer_wheel_state::again(const timer_ref& which, time_us at) {
  const auto timer = stored(which);
  // A distant timer is left to the index. In memory, it would keep earlier ones
  // from being read.
  if (!timer || (at == timer->deliver_at && at > read_until_))
    return;
  const auto known = near_.find(which);
  if (known == near_.end() || at < known->second)
    set(which, at);
}

time_us timer_wheel_state::next_wakeup(time_us now) const {
  auto next = std::max(read_until_, now + 1000);
  if (due_.size() >= near_max_)
    next = INT64_MAX;
  if (!due_.empty())
    next = std::min(next, due_.begin()->first);
  return next;
}

std::vector<inspection_fields> timer_wheel_state::due_next(size_t most) const {
  std::vector<inspection_fields> out;
  for (auto& [at, which] : due_) {
    if (out.size() == most)
      break;
    out.push_back(inspection_fields{}
                    .time("dueAt", at)
                    .id("tenant", which.tenant)
                    .text("queue", which.queue)
                    .text("timerKey", which.timer_key));
  }
  return out;
}

} // namespace queen::actors
