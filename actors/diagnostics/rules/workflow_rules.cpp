#include "actors/diagnostics/rules/workflow_rules.hpp"

#include "actors/diagnostics/rules/wording.hpp"
#include "actors/protocol/events.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::actors::diagnostics {

namespace {

constexpr std::string_view other_errors = "<other errors>";

action view_run(const workflow_facts& workflow, const std::string& id) {
  return {"View the run",
          "GET",
          "/api/v1/kv/wf." + workflow.name + "/" + path_segment(id),
          "",
          {"workflow", "show", workflow.name, id}};
}

finding run_finding(const workflow_facts& workflow, const run_summary& runs,
                    std::string_view state, std::string_view advice) {
  finding out;
  out.id = out.workflow = workflow.name;
  out.queue = "wf." + workflow.name;
  out.partition = runs.id;
  out.count = runs.count;
  out.since = runs.since;
  out.title = fmt::format("Workflow {}: {} {}", workflow.name,
                          events::pluralize(runs.count, "run"), state);
  out.explanation = fmt::format(
    "The {} is {}{}. {}",
    runs.count == 1   ? "run"
    : runs.since == 0 ? "first"
                      : "oldest",
    json_string(runs.id),
    runs.error.empty() ? "" : ", with the error " + json_string(runs.error),
    advice);
  out.actions = {view_run(workflow, runs.id)};
  return out;
}

void add_listing_hint(finding& alert, std::string_view status) {
  if (alert.count > 1)
    alert.explanation +=
      fmt::format(R"( "queenctl workflow runs {} --status {}" lists them all.)",
                  alert.workflow, status);
}

void add_resume(finding& alert, const char* path, const std::string& body) {
  alert.actions.push_back(
    {"Resume the run",
     "POST",
     path,
     body,
     {"workflow", "resume", alert.workflow, alert.partition}});
}

void add_wake(finding& alert, const std::string& uid) {
  add_resume(alert, "/api/v1/push",
             fmt::format(R"({{"items":[{{"queue":"{}","partition":{},)"
                         R"("payload":{{"type":"retry","uid":{}}}}}]}})",
                         alert.queue, json_string(alert.partition),
                         json_string(uid)));
}

finding failure_finding(const workflow_facts& workflow, const run_summary& runs,
                        std::string_view state) {
  auto alert = run_finding(workflow, runs, state,
                           "A failed run does not continue by itself.");
  add_listing_hint(alert, "failed");
  alert.explanation += fmt::format(
    R"( If the failure is final, "queenctl workflow dismiss {}" with the run's id ends this alert.)",
    workflow.name);
  const auto& id = runs.retryable_id;
  if (id.empty())
    return alert;
  alert.explanation += " Once the cause is gone, a retry continues at the "
                       "failed function and repeats no finished one.";
  if (alert.count > 1)
    alert.explanation += fmt::format(
      R"( "queenctl workflow retry {} --all --dry-run" previews all retries, and --error selects among them.)",
      workflow.name);
  // A retry takes two requests, of which this read is the first.
  alert.actions.push_back(
    {"Retry the run",
     "GET",
     fmt::format("/api/v1/kv/{}/{}", alert.queue, path_segment(id)),
     "",
     {"workflow", "retry", workflow.name, id}});
  return alert;
}

finding blocked_finding(const workflow_facts& workflow, const run_summary& runs,
                        std::string_view state) {
  // Neither new code nor a resume ends a block that needs consent.
  auto alert =
    run_finding(workflow, runs, state,
                runs.needs_consent
                  ? fmt::format("Check its calls in the other system. Then run "
                                "\"queenctl workflow accept-keys {}\" "
                                "with the run's id or --all, or send the run "
                                "the signal queen:accept-keys.",
                                workflow.name)
                  : "Deploy corrected code. A blocked run continues at its "
                    "next retry, or when it is resumed.");
  add_listing_hint(alert, "blocked");
  if (!runs.needs_consent && !runs.uid.empty())
    add_wake(alert, runs.uid);
  return alert;
}

finding retrying_finding(const workflow_facts& workflow,
                         const run_summary& runs, std::string_view state) {
  return run_finding(workflow, runs, state,
                     "Once the cause is gone, the run continues at its next "
                     "attempt, or when it is resumed.");
}

using error_group = std::pair<std::string, run_summary>;

/// Returns at most ten groups. The oldest error comes first, and the last group
/// stands for the rest once the newest and the most frequent ones are listed.
std::vector<error_group> reported_groups(const runs_by_error& runs) {
  constexpr size_t groups_max = 10;
  std::vector<error_group> groups{runs.groups.begin(), runs.groups.end()};
  std::stable_sort(groups.begin(), groups.end(), [](auto& a, auto& b) {
    return a.second.since < b.second.since;
  });
  if (groups.size() <= groups_max)
    return groups;
  std::reverse(groups.begin() + 1, groups.end());
  std::stable_sort(groups.begin() + 2, groups.end(), [](auto& a, auto& b) {
    return a.second.count > b.second.count;
  });
  auto& [signature, rest] = groups[groups_max - 1];
  signature = other_errors;
  for (size_t i = groups_max; i < groups.size(); ++i)
    rest.count += groups[i].second.count;
  rest.since = 0; // its run is not the oldest
  groups.resize(groups_max);
  return groups;
}

/// Adds one finding for each error. That of the oldest has the workflow's id.
template <class Describe>
void find_by_error(const facts& input, runs_by_error workflow_facts::*runs,
                   const std::string& state, Describe describe,
                   std::vector<finding>& out) {
  for (const auto& workflow : input.workflows) {
    const auto first = out.size();
    for (const auto& [signature, group] : reported_groups(workflow.*runs)) {
      auto alert = describe(
        workflow, group,
        signature == other_errors ? state + ", with other errors" : state);
      if (out.size() > first)
        alert.id += "/" + signature;
      out.push_back(std::move(alert));
    }
  }
}

finding schedule_finding(const workflow_facts& workflow,
                         const std::string& name, const std::string& state) {
  finding out;
  out.id = workflow.name + "/" + name;
  out.workflow = workflow.name;
  out.queue = "wf." + workflow.name;
  out.title = fmt::format("Workflow {}: the schedule {} {}", workflow.name,
                          json_string(name), state);
  return out;
}

finding skip_finding(const workflow_facts& workflow,
                     const skipped_schedule& schedule) {
  auto alert = schedule_finding(workflow, schedule.name,
                                "has skipped " +
                                  events::pluralize(schedule.skipped, "run"));
  alert.count = schedule.skipped;
  alert.since = schedule.since;
  alert.partition = schedule.open_run;
  alert.explanation =
    fmt::format("Its previous run {} {}. Skipped runs do not start later, so "
                "start them yourself if they are needed.",
                json_string(schedule.open_run),
                schedule.has_run_ended
                  ? "was still open, and has ended since"
                  : "is still open. Finish or cancel it, or allow overlap");
  alert.actions = {view_run(workflow, schedule.open_run)};
  const auto index = alert.queue + ".index", key = "skipped/" + schedule.name;
  if (schedule.has_run_ended)
    alert.actions.push_back({"Dismiss the skipped runs",
                             "DELETE",
                             "/api/v1/kv/" + index + "/" + path_segment(key),
                             "",
                             {"kv", "delete", index, key}});
  return alert;
}

finding missed_signal_finding(const workflow_facts& workflow) {
  auto alert = run_finding(
    workflow, workflow.missed_signal, "may have missed a signal",
    "If the code did not act on the signal, send it again with a new key. "
    "Then dismiss this alert.");
  alert.id += "/missed";
  const auto index = alert.queue + ".index", key = "missed/" + alert.partition;
  alert.actions.push_back({"Dismiss the missed signal",
                           "DELETE",
                           "/api/v1/kv/" + index + "/" + path_segment(key),
                           "",
                           {"kv", "delete", index, key}});
  return alert;
}

} // namespace

bool has_workflows(const facts& input) {
  return !input.workflows.empty();
}

void find_blocked_runs(const facts& input, std::vector<finding>& out) {
  find_by_error(input, &workflow_facts::blocked, "blocked", &blocked_finding,
                out);
}

void find_retrying_runs(const facts& input, std::vector<finding>& out) {
  find_by_error(input, &workflow_facts::retrying,
                "retrying a function for over 15 minutes", &retrying_finding,
                out);
}

void find_parked_runs(const facts& input, std::vector<finding>& out) {
  for (const auto& workflow : input.workflows)
    if (workflow.parked.count > 0)
      out.push_back(run_finding(
        workflow, workflow.parked, "waiting to start a function",
        "If the workers log that their checks for a termination are slow, "
        "reduce their load or their latency to the broker. If not, they "
        "execute as many functions as they may. Check "
        "whether those functions hang, "
        "and give them a timeout. Otherwise add workers, or raise "
        "their option \"functions\"."));
}

void find_stopped_schedules(const facts& input, std::vector<finding>& out) {
  for (const auto& workflow : input.workflows) {
    for (const auto& schedule : workflow.skipped_schedules)
      out.push_back(skip_finding(workflow, schedule));
    for (const auto& name : workflow.lost_schedules) {
      auto& alert = out.emplace_back(
        schedule_finding(workflow, name, "has lost its timer"));
      alert.explanation =
        "The timer or its queue was deleted, so no further run starts. Call "
        "schedule() again, or unschedule() if it is no longer needed.";
      alert.actions = {
        {"View the timers", "GET", "/api/v1/timers/" + alert.queue}};
    }
  }
}

void find_stalled_runs(const facts& input, std::vector<finding>& out) {
  for (const auto& workflow : input.workflows) {
    if (workflow.stalled.count == 0)
      continue;
    auto& alert = out.emplace_back(run_finding(
      workflow, workflow.stalled, "stalled",
      "One of its messages is a dead letter. Fix the cause and resume the run, "
      "or delete the dead letter if the message was a mistake."));
    add_listing_hint(alert, "stalled");
    add_resume(alert, "/api/v1/dlq/replay",
               fmt::format(R"({{"queue":"{}","partition":{},)"
                           R"("consumerGroup":"workflow"}})",
                           alert.queue, json_string(alert.partition)));
  }
}

void find_lost_timers(const facts& input, std::vector<finding>& out) {
  for (const auto& workflow : input.workflows) {
    if (workflow.lost_timer.count == 0)
      continue;
    const bool is_timer = workflow.lost_timer.error.empty();
    if (!is_timer && workflow.lost_timer_uid.empty()) {
      out.push_back(run_finding(
        workflow, workflow.lost_timer, "waiting for a deleted start or timer",
        "Only the start message held the input, so resuming does not help. "
        "Cancel the run and then start it with the option \"again\", or push "
        "the start message as the guide \"Repairing a run\" describes."));
      continue;
    }
    auto& alert = out.emplace_back(
      is_timer ? run_finding(
                   workflow, workflow.lost_timer, "waiting for a deleted timer",
                   "It cannot start, or end its sleep, timeout or backoff. "
                   "Resuming the run sets the timer again, for the same time.")
               : run_finding(workflow, workflow.lost_timer,
                             "waiting for a skipped or deleted message",
                             "Resuming the run requests the message again. The "
                             "result of a function "
                             "cannot be replaced, so terminate the run if it "
                             "still waits for one."));
    // A push would create the queue without the workflow's options.
    if (workflow.has_queue)
      add_wake(alert, workflow.lost_timer_uid);
    else
      alert.explanation += " The workflow's queue was deleted, so first "
                           "restart a worker, which creates it again.";
  }
}

void find_unhandled_signals(const facts& input, std::vector<finding>& out) {
  for (const auto& workflow : input.workflows) {
    if (workflow.missed_signal.count > 0)
      out.push_back(missed_signal_finding(workflow));
    if (workflow.unknown_signal.count == 0)
      continue;
    auto& alert = out.emplace_back(run_finding(
      workflow, workflow.unknown_signal, "received an unknown signal",
      "The run goes on without it. If the name was a mistake, send the signal "
      "again and delete this dead letter. Otherwise deploy code that declares "
      "the signal, and then resume the run."));
    const auto partition = std::to_string(workflow.signal_partition);
    const auto& id = workflow.signal_transaction_id;
    alert.actions.push_back(
      {"Delete the signal's dead letter",
       "DELETE",
       fmt::format("/api/v1/messages/{}/{}", partition, path_segment(id)),
       "",
       {"messages", "delete", partition, id}});
  }
}

void find_failed_runs(const facts& input, std::vector<finding>& out) {
  find_by_error(input, &workflow_facts::failed, "failed in the last 24 hours",
                &failure_finding, out);
}

void find_old_failed_runs(const facts& input, std::vector<finding>& out) {
  find_by_error(input, &workflow_facts::failed_earlier,
                "failed over 24 hours ago", &failure_finding, out);
}

void find_overdue_runs(const facts& input, std::vector<finding>& out) {
  for (const auto& workflow : input.workflows)
    if (workflow.overdue.count > 0)
      out.push_back(run_finding(
        workflow, workflow.overdue, "waiting for a worker",
        "Start the workflow's workers, or raise their concurrency."));
}

void find_unsupported_runs(const facts& input, std::vector<finding>& out) {
  for (const auto& workflow : input.workflows)
    if (workflow.unsupported.count > 0)
      out.push_back(run_finding(
        workflow, workflow.unsupported, "waiting for a newer worker",
        "Deploy a worker of that version or a later one."));
}

} // namespace queen::actors::diagnostics
