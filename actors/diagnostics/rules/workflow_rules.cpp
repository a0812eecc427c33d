#include "actors/diagnostics/rules/workflow_rules.hpp"

#include "actors/diagnostics/rules/wording.hpp"
#include "actors/protocol/events.hpp"

#include <fmt/format.h>

namespace queen::actors::diagnostics {

namespace {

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
  out.actions = {{"View the run",
                  "GET",
                  "/api/v1/kv/" + out.queue + "/" + path_segment(runs.id),
                  "",
                  {"workflow", "show", workflow.name, runs.id}}};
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
  const auto& id = runs.retryable_id;
  if (id.empty())
    return alert;
  alert.explanation += " Once the cause is gone, a retry continues at the "
                       "failed function and repeats no finished one.";
  if (alert.count > 1)
    alert.explanation += fmt::format(
      R"( "queenctl workflow retry {} --all --dry-run" previews all retries.)",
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

} // namespace

bool has_workflows(const facts& input) {
  return !input.workflows.empty();
}

void find_blocked_runs(const facts& input, std::vector<finding>& out) {
  for (const auto& workflow : input.workflows) {
    if (workflow.blocked.count == 0)
      continue;
    // Neither new code nor a resume ends this block, which needs a person's
    // check.
    if (workflow.blocked.error.find("the broker was restored") !=
        std::string::npos) {
      add_listing_hint(out.emplace_back(run_finding(
                         workflow, workflow.blocked, "blocked",
                         "Check its calls in the other system, and then send "
                         "it the signal queen:accept-keys.")),
                       "blocked");
      continue;
    }
    auto& alert = out.emplace_back(
      run_finding(workflow, workflow.blocked, "blocked",
                  "Deploy corrected code. A blocked run continues at its next "
                  "retry, or when it is resumed."));
    add_listing_hint(alert, "blocked");
    if (!workflow.blocked_uid.empty())
      add_wake(alert, workflow.blocked_uid);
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
    add_resume(
      alert, "/api/v1/dlq/replay",
      fmt::format(R"({{"queue":"{}","partition":{},)"
                  R"("consumerGroup":"workflow","deliverTo":"group"}})",
                  alert.queue, json_string(alert.partition)));
  }
}

void find_lost_timers(const facts& input, std::vector<finding>& out) {
  for (const auto& workflow : input.workflows)
    if (workflow.lost_timer.count > 0)
      add_wake(out.emplace_back(run_finding(
                 workflow, workflow.lost_timer, "waiting for a deleted timer",
                 "It cannot start, or end its sleep, timeout or backoff. "
                 "Resuming the run sets the timer again, for the same time.")),
               workflow.lost_timer_uid);
}

void find_unknown_signals(const facts& input, std::vector<finding>& out) {
  for (const auto& workflow : input.workflows) {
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
  for (const auto& workflow : input.workflows)
    if (workflow.failed.count > 0)
      out.push_back(failure_finding(workflow, workflow.failed,
                                    "failed in the last 24 hours"));
}

void find_old_failed_runs(const facts& input, std::vector<finding>& out) {
  for (const auto& workflow : input.workflows)
    if (workflow.failed_earlier.count > 0)
      out.push_back(failure_finding(workflow, workflow.failed_earlier,
                                    "failed over 24 hours ago"));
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
