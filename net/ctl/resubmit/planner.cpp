#include "net/ctl/resubmit/planner.hpp"

#include "net/ctl/resubmit/record_rules.hpp"
#include "net/ctl/resubmit/renamed_jobs.hpp"

#include <algorithm>
#include <stdexcept>

namespace queen::ctl::resubmit {

using client::json_view;

namespace {

constexpr std::string_view redeclared_reason =
  "this timer was declared again or skipped a run; if its contents have "
  "changed, declare it again before you release the timers";

bool has_item(json_view list, std::string_view member, std::string_view value) {
  return std::ranges::any_of(list.elements(), [&](json_view item) {
    return item[member].string() == value;
  });
}

bool is_workflow_key(json_view key, std::string_view suffix) {
  const auto ns = key["ns"].string();
  constexpr std::string_view prefix = "wf.";
  return ns.starts_with(prefix) && ns.substr(prefix.size()).ends_with(suffix);
}

/// A step consumes a message or a task's permit. The restore has undone that
/// too, so the step runs again. An ack without a lease is a `cursor` event,
/// which is also reported, because it may be an operator's.
bool is_step(json_view line) {
  return line["acked"].is_array() || line["failed"].is_array() ||
         has_item(line["events"], "kind", "cursor") ||
         std::ranges::any_of(line["keys"].elements(), [](json_view key) {
           return is_workflow_key(key, ".tasks");
         });
}

/// Such keys describe running programs, which write them again.
bool is_bookkeeping(json_view key) {
  const auto ns = key["ns"].string();
  return ns == "queen-locks" || ns == "queen-claims" || ns == "queen-outbox" ||
         ns == progress_namespace || is_workflow_key(key, ".probe");
}

/// Whether `key` is the record of a run that a message of `pushed` starts.
bool is_started_run(json_view key, json_view pushed) {
  return is_workflow_key(key, "") &&
         std::ranges::any_of(pushed.elements(), [&](json_view message) {
           return message["queue"].string() == key["ns"].string() &&
                  message["partition"].string() == key["key"].string() &&
                  message["data"]["type"].string() == "start";
         });
}

/// A workflow's worker postpones a task's watchdog outside its steps.
bool is_watchdog(const change& timer) {
  return is_workflow_timer(timer) &&
         timer["data"]["type"].string() == "retry" &&
         !timer["data"]["task"].is_null();
}

/// The timer that a change cancelled or replaced. Without one, `item` is empty.
change ended_timer(const change& timer) {
  if (timer["action"].string() == "cancelled")
    return timer;
  return {timer.entry, std::string{timer["replaces"].text()}};
}

std::array<std::string, 3> message_name_of(const change& timer) {
  return {timer["queue"].string(), timer["partition"].string(),
          timer["txn"].string()};
}

/// As the dedup window knows a pushed message.
std::array<std::string, 3> dedup_name_of(const change& message) {
  const auto of_job = message["producerPartition"];
  return {message["queue"].string(),
          (of_job.is_absent() ? message["partition"] : of_job).string(),
          message["transactionId"].string()};
}

std::array<std::string, 3> cursor_of(const change& message) {
  return {message["queue"].string(), message["partition"].string(),
          message["consumerGroup"].string()};
}

bool deletes_by_age(json_view options) {
  return options["maxWaitTimeSeconds"].integer().value_or(0) != 0 ||
         (options["retentionEnabled"].is_true() &&
          options["retentionSeconds"].integer().value_or(0) != 0);
}

std::array<std::string, 2> partition_of(const change& message) {
  return {message["queue"].string(), message["partition"].string()};
}

std::array<std::string, 2> name_of_key(const change& key) {
  return {key["ns"].string(), key["key"].string()};
}

void require_members(json_view list, std::string_view recent_member) {
  for (const auto item : list.elements())
    if (item["data"].is_absent() || item[recent_member].is_absent() ||
        (!item["run"].is_absent() && item["createdAt"].is_absent()))
      throw std::invalid_argument{
        "the history lacks values; export it with queend 0.11.0 or later, "
        "without --no-values"};
}

} // namespace

bool adds_message(const action& next) {
  return next.kind == action_kind::push ||
         next.kind == action_kind::set_timer ||
         next.kind == action_kind::set_timer_unless_due;
}

bool has_chosen_id(const change& message) {
  return message["transactionId"].string() != message["id"].string();
}

bool is_workflow_timer(const change& timer) {
  return timer["queue"].string().starts_with("wf.");
}

bool affects_storage(std::string_view option, json_view value) {
  return option == "unordered" ||
         (option == "encryptionEnabled" && value.is_true());
}

void planner::add_line(std::string_view text) {
  const auto line = client::is_json(text) ? json_view{text} : json_view{};
  is_complete_ = line["end"].is_array();
  if (is_complete_)
    return add_end_line(line);
  const auto index = line["entry"].integer();
  if (!index)
    throw std::invalid_argument{"the line is not from queend --history"};
  // This setting covers all tenants, but its event belongs to the default one.
  if (has_item(line["events"], "kind", "encryption"))
    plan_.enables_encryption = true;
  if (!selects(line))
    return;
  if (plan_.cluster.empty())
    plan_.cluster = line["cluster"].string();
  const auto group = line["group"].string();
  if (plan_.cluster != line["cluster"].string() ||
      (!line["tenant"].is_null() &&
       std::exchange(last_entries_[group], *index) >= *index))
    throw std::invalid_argument{
      "the entries must be those of one cluster, in order and without repeats"};
  check_is_lost(group, *index);
  require_members(line["pushed"], "traceId");
  require_members(line["timers"], "txn");
  add_items(line, group + ":" + line["entry"].string());
}

void planner::check_is_lost(const std::string& group, int64_t index) const {
  if (restored_.empty())
    return;
  const auto last = restored_.find(group);
  if (last == restored_.end())
    throw std::invalid_argument{"--restored names no entry of group " + group};
  if (index <= last->second)
    throw std::invalid_argument{
      "this entry was restored, so nothing was submitted; export the history "
      "with --after-entry for each value of --restored"};
}

void planner::add_end_line(json_view line) {
  for (const auto range : line["end"].elements()) {
    const auto group = range["group"].string();
    const auto start = range["after"].integer(), end = range["entry"].integer();
    if (!start || !end)
      throw std::invalid_argument{"the history does not say where it starts; "
                                  "export it with queend 0.11.0 or later"};
    const auto previous = export_ends_.find(group);
    if (previous == export_ends_.end())
      check_start(group, *start);
    else if (previous->second < *start)
      report({group + ":" + std::to_string(previous->second + 1),
              std::string{range.text()}},
             "the history has a gap from this entry until the next export; "
             "repeat those writes from your application's records");
    export_ends_[group] = *end;
  }
}

// The runbook leaves out one entry, the mistake.
void planner::check_start(const std::string& group, int64_t start) const {
  const auto last = restored_.find(group);
  if (last == restored_.end() || start <= last->second)
    return;
  if (start > last->second + 1)
    throw std::invalid_argument{
      "the history omits entries " + std::to_string(last->second + 1) + " to " +
      std::to_string(start) + " of group " + group +
      ", so nothing was submitted; export it with --after-entry for each value "
      "of --restored"};
  if (const auto entry = group + ":" + std::to_string(start); entry != mistake_)
    throw std::invalid_argument{
      "entry " + entry +
      " is neither restored nor in the history, so nothing was submitted; "
      "name it with --mistake if it is the mistake, and otherwise export the "
      "history with --after-entry for each value of --restored"};
}

// Only audit events, which are reported, can have an unknown tenant.
bool planner::selects(json_view line) {
  const auto tenant = line["tenant"].string();
  if (tenant_.empty() && !tenant.empty() && tenant != default_tenant)
    throw std::invalid_argument{
      "the history has the tenant " + tenant +
      "; run the command for each tenant, with --tenant and its token"};
  return tenant_.empty() || tenant.empty() || tenant == tenant_;
}

void planner::add_items(json_view line, const std::string& entry) {
  const auto time = line["at"].string();
  const auto changes = [&](std::string_view list) {
    std::vector<change> out;
    for (const auto item : line[list].elements())
      out.push_back({entry, std::string{item.text()}, time});
    return out;
  };
  for (const auto& [member, value] : line.members())
    if (!is_known_member(member))
      report({entry, std::string{line.text()}, time},
             "this entry has a kind of change that this queenctl does not "
             "know; repeat it yourself, or use the queenctl of that release");
  const bool has_seek = has_item(line["events"], "kind", "moved") ||
                        has_item(line["events"], "kind", "deleted");
  for (const auto& event : changes("events"))
    add_event(event, has_seek);
  add_acks(changes("acked"), changes("failed"));
  for (const auto& group : changes("subscriptions"))
    add_subscription(group);
  const auto messages = changes("pushed");
  for (const auto& message : messages) {
    if (!message["producerPartition"].is_absent())
      lost_jobs_.insert(partition_of(message));
    if (message["offset"].integer() == 0)
      plan_.new_partitions.insert(partition_of(message));
  }
  for (const auto job : line["acked"].elements())
    if (!job["producerPartition"].is_absent())
      acked_jobs_.insert({job["queue"].string(), job["partition"].string()});
  if (is_step(line)) {
    plan_.has_steps = true;
    for (const auto& timer : changes("timers"))
      add_step_timer(timer, line["acked"]);
    for (const auto& message : messages)
      add_step_push(message, line["acked"]);
    for (const auto& key : changes("keys"))
      add_step_key(key);
    return;
  }
  const bool has_fired = has_item(line["timers"], "action", "fired");
  if (!has_fired)
    for (const auto* list : {"pushed", "timers"})
      for (const auto& source : changes(list))
        check_sender(source);
  std::map<std::string, firing_source> firings; // by message id
  for (const auto& timer : changes("timers"))
    if (timer["action"].string() != "fired")
      add_client_timer(timer, has_fired);
    else
      firings[timer["id"].string()] = add_firing(timer);
  for (const auto& message : messages) {
    const auto firing = firings.find(message["id"].string());
    if (firing == firings.end() || firing->second == firing_source::push_action)
      add_push(message);
    else if (firing->second == firing_source::fire_action)
      check_order(message);
    else
      late_partitions_[partition_of(message)].firing_id =
        message["id"].string();
    if (firing != firings.end() && firing->second != firing_source::push_action)
      pushed_by_timers_.insert(dedup_name_of(message));
  }
  // A value may include the work of steps that will run again, or mark their
  // messages as handled.
  for (const auto& key : changes("keys")) {
    keys_[name_of_key(key)].has_step_value = false;
    if (is_started_run(json_view{key.item}, line["pushed"]))
      report(key, "this run's start is resubmitted, so do not write its "
                  "record; before you start workers, check whether an earlier "
                  "run has this id; only then can the start be ignored, so "
                  "check again afterwards, and repeat a missing start with "
                  "the option again once that run has ended");
    else if (!is_bookkeeping(json_view{key.item}))
      report(key, "a client changed this key outside a step; change it again "
                  "unless a worker will");
  }
}

// The log does not record whether an operator or a worker sent an ack.
void planner::add_acks(const std::vector<change>& acked,
                       const std::vector<change>& failed) {
  std::map<std::array<std::string, 3>, size_t> counts;
  for (const auto& message : acked) {
    if (message["withoutLease"].is_true())
      report(message,
             "this message was acked without a leaseId or after its lease had "
             "expired, and will be delivered again; if an operator had given "
             "up on it, ack it again before you start workers");
    if (!message["leaseContinues"].is_true())
      open_batches_.erase(cursor_of(message));
    else if (++counts[cursor_of(message)] > 1)
      open_batches_.insert(cursor_of(message));
  }
  for (const auto& message : failed) {
    open_batches_.erase(cursor_of(message));
    if (message["outcome"].string() == "dead_letter")
      report(message,
             "this message became a dead letter, and will be delivered again; "
             "if an operator had given up on it, ack it as dlq again before "
             "you start workers");
  }
}

// An ack of a message that a later one has completed leaves no record, so its
// step looks like a producer's request.
void planner::check_sender(const change& source) {
  if (!open_batches_.empty() &&
      queues_of_unknown_senders_.insert(source["queue"].string()).second)
    report(source,
           "this and later writes to its queue count as a producer's, but may "
           "be those of steps that acked a batch out of order without strict, "
           "and will run again; if so, use --skip-queue, or, once they are "
           "submitted, keep workers from handling them twice");
}

void planner::add_push(const change& message) {
  if (message["replayed"].is_true())
    return report(message, "this is a replayed dead letter; replay it again "
                           "once the original is a dead letter");
  check_order(message);
  const auto queue = message["queue"].string();
  const bool is_job = !message["producerPartition"].is_absent();
  auto& push = plan_.actions.emplace_back(action{action_kind::push, message});
  const auto pushed = dedup_name_of(message);
  if (has_chosen_id(message))
    plan_.chosen_ids.emplace(pushed, message.entry);
  if (pushed_by_steps_.contains(pushed))
    report_reused_id(message);
  if (pushed_.insert(pushed).second && !ended_timers_.contains(pushed))
    return;
  push.suffixes = {"~" + message.entry};
  if (is_job)
    job_suffixes_[{queue, message["partition"].string()}].push_back(
      push.suffixes.front());
}

// A step precedes the held timers, unless it waits for one, as a workflow does.
void planner::add_step_push(const change& message, json_view acked) {
  const auto firing_id =
    std::exchange(late_partitions_[partition_of(message)].firing_id, {});
  if (!firing_id.empty() && !has_item(acked, "id", firing_id) &&
      !is_workflow_timer(message))
    check_order(message);
  if (!has_chosen_id(message))
    return;
  const auto pushed = dedup_name_of(message);
  plan_.chosen_ids.emplace(pushed, message.entry);
  if (!pushed_by_steps_.insert(pushed).second || pushed_.contains(pushed) ||
      pushed_by_timers_.contains(pushed))
    report_reused_id(message);
}

// Steps run again without the pauses between them, and choose their own ids.
void planner::report_reused_id(const change& message) {
  if (reported_ids_.insert(dedup_name_of(message)).second)
    report(message,
           "this transactionId is used again, and a repeated step may now meet "
           "it within the dedup window; once the workers have caught up, push "
           "each message with this id that the queue lacks, under another id");
}

void planner::check_order(const change& message) {
  const auto late = late_partitions_.find(partition_of(message));
  if (late != late_partitions_.end() &&
      !std::exchange(late->second.is_reported, true))
    report(
      message,
      "from this message on, the partition changes its order, because "
      "steps and timers push their messages again later; if order matters, "
      "pause its consumer groups and compare it with the history");
}

// The history does not have the labels of a queue, so any queue may match.
void planner::add_subscription(const change& group) {
  plan_.actions.push_back({action_kind::subscribe, group});
  const auto queue = group["queue"].string();
  const auto late = late_partitions_.lower_bound({queue, ""});
  if (group["subscriptionMode"].string() != "all" &&
      group["subscriptionFrom"].is_null() && late != late_partitions_.end() &&
      (queue.empty() || late->first[0] == queue))
    report(group,
           "this group may now also receive the messages that steps and "
           "timers had pushed before it started; seek it if it must skip them");
}

void planner::add_step_key(const change& key) {
  if (is_bookkeeping(json_view{key.item}))
    return;
  const auto [known, is_first] = keys_.try_emplace(name_of_key(key));
  auto& state = known->second;
  const bool existed = !key["before"].is_absent();
  if (is_first && existed)
    plan_.keys_changed_by_steps.push_back(key);
  if (state.has_step_value && !existed &&
      !std::exchange(state.is_reported, true))
    report(key, "this key expired between two steps, but may not when they run "
                "again; check its value after they have");
  state.has_step_value = !key["after"].is_absent();
}

bool planner::repeats_cancellation(const change& source, bool is_restored) {
  ++plan_.cancellations[source["queue"].string()];
  plan_.cancels_restored = plan_.cancels_restored || is_restored;
  if (plan_.policy == cancellation_policy::report)
    report(source, "this cancellation is not repeated; repeat it unless it was "
                   "part of the mistake");
  return plan_.policy == cancellation_policy::repeat;
}

void planner::add_job_cancellation(const change& event) {
  const auto job = partition_of(event);
  if (!repeats_cancellation(event, !lost_jobs_.contains(job)))
    return;
  plan_.actions.push_back({action_kind::cancel_job, event, job_suffixes_[job]});
  if (acked_jobs_.erase(job) != 0)
    report(event, "a group had completed a job of this name before it was "
                  "cancelled; that step is undone, and does not run again");
}

void planner::add_event(const change& event, bool has_seek) {
  const auto rule = rule_of(event);
  switch (rule.treatment) {
  case event_treatment::ignore:
    return;
  case event_treatment::report:
    return report(event, rule.reason);
  case event_treatment::report_unless_seek:
    if (!has_seek && !event["undeliverable"].is_true())
      report(event, rule.reason);
    return;
  case event_treatment::cancel_job:
    return add_job_cancellation(event);
  case event_treatment::configure:
    return add_configuration(event);
  case event_treatment::change_filter:
    plan_.actions.push_back({action_kind::change_filter, event});
    return report(event, rule.reason);
  }
}

void planner::add_configuration(const change& event) {
  if (event["options"].is_object()) {
    plan_.actions.push_back({action_kind::configure, event});
    if (deletes_by_age(event["options"]))
      report(event, "this queue's retention deletes messages that wait for "
                    "workers; keep QUEEN_RETENTION_HOLD set on every node from "
                    "before the resubmission until the workers have caught up");
    return;
  }
  const auto options = event["after"].members();
  const auto is_repeated = [](const auto& option) {
    return affects_storage(option.first, option.second);
  };
  if (std::ranges::any_of(options, is_repeated))
    plan_.actions.push_back({action_kind::configure, event});
  if (options.empty() || !std::ranges::all_of(options, is_repeated))
    report(event, "set these options again if you want to keep them");
}

planner::firing_source planner::add_firing(const change& timer) {
  auto& state = timers_[{timer["queue"].string(), timer["timerKey"].string()}];
  const bool is_lost =
    state.pending && state.pending->kind == action_kind::set_timer;
  auto source =
    is_lost ? firing_source::push_action : firing_source::released_timer;
  if (state.declared_by_step && !state.changed_by_step) {
    if (is_lost && !timer["continues"].is_true())
      report(timer, "a step had declared this timer with ensure before it "
                    "ended, and will now set it again; cancel it after that "
                    "step, unless a later one had set it too");
    // The restored timer must stay pending until the step has run again.
    else if (!state.original_ended && timer["run"].is_null())
      state.changed_by_step = true;
  }
  if (!state.original_ended && !state.changed_by_step) {
    if (timer["run"].is_null()) {
      auto& firing =
        plan_.actions.emplace_back(action{action_kind::fire_timer, timer});
      firing.is_redeclared = std::exchange(state.redeclaration, {}).has_value();
      source = firing_source::fire_action;
    } else {
      state.lost_runs.push_back(timer);
    }
  } else if (!is_lost && !is_workflow_timer(timer)) {
    state.step_firings.push_back(timer);
  }
  if (!timer["continues"].is_true()) {
    state.pending.reset();
    state.original_ended = true;
  }
  return source;
}

void planner::add_step_timer(const change& timer, json_view acked) {
  auto& state = timers_[{timer["queue"].string(), timer["timerKey"].string()}];
  if (timer["continues"].is_true()) {
    state.declared_by_step = true;
    return;
  }
  state.redeclaration.reset();
  report_lost_runs(state);
  // A step that handles the timer's message cannot precede the firing.
  const auto firings = std::exchange(state.step_firings, {});
  if (!firings.empty() && !has_item(acked, "id", firings.back()["id"].string()))
    for (const auto& firing : firings)
      report(firing,
             "this timer fired between two steps that changed it; once "
             "they have run again, push its message unless the queue has it");
  if (auto ended = ended_timer(timer);
      !state.changed_by_step && !state.original_ended && !ended.item.empty() &&
      !is_watchdog(ended))
    plan_.timers_ended_by_steps.push_back(std::move(ended));
  state.changed_by_step = true;
  if (state.pending)
    state.pending->kind = action_kind::set_timer_unless_due;
}

void planner::add_client_timer(const change& timer, bool has_fired) {
  if (is_watchdog(timer))
    return;
  auto& state = timers_[{timer["queue"].string(), timer["timerKey"].string()}];
  const auto kind = timer["action"].string();
  if (kind != "scheduled" && kind != "cancelled")
    return report(timer, "this timer failed; push its message if you need it");
  if (!timer["dedupId"].is_absent())
    plan_.lost_dedup_ids.push_back(timer);
  if (timer["continues"].is_true())
    return add_redeclaration(timer, has_fired);
  if (kind == "cancelled" &&
      !repeats_cancellation(timer,
                            !state.original_ended && !state.changed_by_step))
    return;
  // A held timer still has the runs with which it ended in the lost history.
  if (state.original_ended && !state.lost_runs.empty())
    add_cancellation(state.lost_runs.back());
  report_lost_runs(state);
  const auto ended = ended_timer(timer);
  for (const auto& firing : std::exchange(state.step_firings, {}))
    report(firing,
           "a step set this timer, and it fired before a client changed "
           "it; once that step has run again, push its message unless "
           "the queue has it");
  if (state.changed_by_step &&
      !step_identity(timer["timerKey"].string()).empty()) {
    report(timer, "a step will schedule this job again under a new name, which "
                  "--held-timers lists unless the job is a round of a loop; "
                  "repeat the client's change with that name");
    plan_.renamed_jobs.push_back(timer);
  } else if (state.changed_by_step || state.declared_by_step) {
    report(timer, "a step will change this timer again; repeat the client's "
                  "change after that step");
  }
  if (!state.changed_by_step && !state.original_ended) {
    if (!ended.item.empty())
      add_cancellation(ended);
    else // Deleting a queue lists none of its timers.
      timer_cancellations_.push_back({action_kind::clear_timer_key, timer});
  }
  state.original_ended = true;
  state.redeclaration.reset();
  state.pending.reset();
  if (kind == "scheduled") {
    state.pending = action{action_kind::set_timer, timer};
    state.pending_since = timer.entry;
  }
}

void planner::add_redeclaration(const change& timer, bool has_fired) {
  auto& state = timers_[{timer["queue"].string(), timer["timerKey"].string()}];
  if (state.pending && state.pending->kind == action_kind::set_timer) {
    state.pending->source = timer;
  } else if (timer["run"].is_null() && !state.original_ended &&
             !state.changed_by_step) {
    if (!state.redeclaration || timer["error"].is_absent())
      state.redeclaration = timer;
  } else if (!has_fired && timer["error"].is_absent()) {
    report(timer, redeclared_reason);
  }
}

void planner::add_cancellation(const change& timer) {
  timer_cancellations_.push_back({action_kind::cancel_timer, timer});
  if (timer["run"].is_null())
    ended_timers_.emplace(message_name_of(timer), timer);
}

// A held timer cannot catch up on its runs once it is cancelled or replaced.
void planner::report_lost_runs(timer_state& state) {
  for (const auto& run : std::exchange(state.lost_runs, {}))
    report(run, "this recurring timer was cancelled or replaced after this "
                "run; push the run's message unless the queue has it");
}

// Only a restored timer that catches up on all its runs repeats them.
void planner::report_skipped_runs(const timer_state& state) {
  for (const auto& run : state.lost_runs)
    if (run["catchUp"].string() != "all")
      report(run, "this recurring timer may skip this run; after you release "
                  "the timers, push the run's message unless the queue has it");
  for (const auto& run : state.step_firings)
    if (!run["run"].is_null())
      report(run, "a step will restart this recurring timer; push this "
                  "run's message if you need it");
}

void planner::report(const change& source, std::string_view reason) {
  plan_.findings.push_back({source, reason});
}

// Restored timers are cancelled first, because they may be about to fire. New
// ones are set last, so that none fires among the messages that preceded it,
// and by due time, because overdue ones fire in the order in which they are
// set.
plan planner::finish() {
  if (!is_complete_)
    throw std::invalid_argument{
      "the history is incomplete: it has no end line; export it again"};
  for (auto& cancellation : timer_cancellations_) {
    const auto& timer = cancellation.source;
    const auto& state =
      timers_[{timer["queue"].string(), timer["timerKey"].string()}];
    cancellation.is_last_change =
      state.pending && state.pending_since == timer.entry;
  }
  auto names = pushed_;
  std::set<std::array<std::string, 3>> kept_dedup_ids;
  std::multimap<std::string, action> new_timers; // by due time
  for (auto& [key, state] : timers_) {
    report_skipped_runs(state);
    if (state.redeclaration && (*state.redeclaration)["error"].is_absent())
      report(*state.redeclaration, redeclared_reason);
    if (state.original_ended || state.changed_by_step)
      plan_.ended_timer_keys.insert(key);
    if (!state.step_firings.empty() &&
        state.step_firings.back()["run"].is_null())
      plan_.timers_set_by_steps.push_back(state.step_firings.back());
    if (!state.pending)
      continue;
    const auto& timer = state.pending->source;
    if (pushed_.contains(message_name_of(timer)))
      report(timer, "a resubmitted message has this timer's txn; change the "
                    "txn if the timer is due within the dedup window");
    if (!timer["count"].is_null() && timer["run"].integer().value_or(1) > 1)
      report(timer,
             "this series restarts at run 1, with its remaining runs as its "
             "count; if a program declares it with ensure, lower the count "
             "there, or cancel the timer after those runs");
    if (!timer["dedupId"].is_absent())
      kept_dedup_ids.insert({key[0], key[1], timer["dedupId"].string()});
    names.insert(message_name_of(timer));
    if (const auto ended = ended_timers_.find(message_name_of(timer));
        ended != ended_timers_.end() && timer["run"].is_null())
      state.pending->replaced = ended->second;
    auto due = timer["deliverAt"].string();
    new_timers.emplace(std::move(due), std::move(*state.pending));
  }
  std::erase_if(plan_.lost_dedup_ids, [&](const change& timer) {
    return kept_dedup_ids.contains({timer["queue"].string(),
                                    timer["timerKey"].string(),
                                    timer["dedupId"].string()});
  });
  for (auto& [due, timer] : new_timers)
    plan_.actions.push_back(std::move(timer));
  for (auto& cancellation : timer_cancellations_)
    if (cancellation.kind == action_kind::cancel_timer &&
        names.contains(message_name_of(cancellation.source)))
      cancellation.kind = action_kind::replace_timer;
  plan_.actions.insert(plan_.actions.begin(), timer_cancellations_.begin(),
                       timer_cancellations_.end());
  return std::move(plan_);
}

} // namespace queen::ctl::resubmit
