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
    "The {} is {}{}. {}", runs.count == 1 ? "run" : "oldest",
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

} // namespace

bool has_workflows(const facts& input) {
  return !input.workflows.empty();
}

void find_blocked_runs(const facts& input, std::vector<finding>& out) {
  for (const auto& workflow : input.workflows) {
    if (workflow.blocked.count == 0)
      continue;
    auto& alert = out.emplace_back(
      run_finding(workflow, workflow.blocked, "blocked",
                  "Deploy corrected code. A blocked run continues at its next "
                  "retry, or when it is resumed."));
    add_listing_hint(alert, "blocked");
    if (!workflow.blocked_uid.empty())
      add_resume(alert, "/api/v1/push",
                 fmt::format(R"({{"items":[{{"queue":"{}","partition":{},)"
                             R"("payload":{{"type":"retry","uid":{}}}}}]}})",
                             alert.queue, json_string(alert.partition),
                             json_string(workflow.blocked_uid)));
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

void find_failed_runs(const facts& input, std::vector<finding>& out) {
  for (const auto& workflow : input.workflows)
    if (workflow.failed.count > 0) {
      out.push_back(run_finding(workflow, workflow.failed,
                                "failed in the last 24 hours",
                                "A failed run does not continue by itself."));
      add_listing_hint(out.back(), "failed");
    }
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
