#include "net/ctl/workflows/bulk_repair.hpp"

#include "net/ctl/terminal_text.hpp"
#include "net/ctl/workflows/run_record.hpp"

#include <fmt/format.h>

#include <map>

namespace queen::ctl {

namespace {

/// The error message of each selected run, by id.
std::map<std::string, std::string>
select_runs(command_context& ctx, workflow_client& workflow, repair_kind kind) {
  std::map<std::string, std::string> runs;
  const auto filter = ctx.args.text("error");
  bool is_full = false;
  const auto consider = [&](const std::string& id, const std::string& code,
                            const std::string& message) {
    if (runs.contains(id) || (code != filter && !message.contains(filter)))
      return true;
    if (kind == repair_kind::retry)
      if (const auto obstacle = retry_obstacle(workflow.record(id));
          !obstacle.empty()) {
        ctx.out.warn(
          fmt::format("skipping run {}: {}", client::quoted(id), obstacle));
        return true;
      }
    is_full = static_cast<int64_t>(runs.size()) >= ctx.args.number("limit");
    if (!is_full)
      runs.emplace(id, message);
    return !is_full;
  };
  workflow.each_index_key(kind == repair_kind::resume ? "blocked/" : "failed/",
                          [&](const std::string& id, const json_value& row) {
                            return consider(
                              id, client::text_at(row, "error.code"),
                              client::text_at(row, "error.message"));
                          });
  if (kind == repair_kind::resume && !is_full)
    workflow.each_stalled([&](const std::string& id, const json_value&) {
      const auto response = workflow.dead_letters(id);
      const auto& letters = client::list_at(response, "messages");
      return letters.Empty() ||
             consider(id, "", client::text_at(letters[0], "errorMessage"));
    });
  if (is_full)
    ctx.out.warn("there are more runs; raise --limit to include them");
  return runs;
}

std::string repair_one(workflow_client& workflow, const std::string& id,
                       repair_kind kind) {
  if (kind == repair_kind::retry) {
    const auto obstacle = workflow.retry(id);
    return obstacle.empty() ? "retry requested" : "skipped: " + obstacle;
  }
  if (kind == repair_kind::dismiss) {
    workflow.dismiss(id);
    return "dismissed";
  }
  workflow.replay_dead_letters(id);
  workflow.wake(id, workflow.record(id));
  return "resume requested";
}

} // namespace

int repair_all(command_context& ctx, workflow_client& workflow,
               repair_kind kind) {
  ctx.reject_empty({"error"});
  workflow.require_known();
  const auto runs = select_runs(ctx, workflow, kind);
  if (runs.empty())
    return ctx.nothing_to_do("no run matches");
  const bool is_dry_run = ctx.args.enabled("dry-run");
  if (!is_dry_run)
    ctx.confirm(fmt::format("this {} {} of {}.",
                            kind == repair_kind::retry    ? "retries"
                            : kind == repair_kind::resume ? "resumes"
                                                          : "dismisses",
                            pluralize(std::to_string(runs.size()), "run"),
                            workflow.name()));
  if (!is_dry_run && kind != repair_kind::dismiss)
    workflow.ensure_queue();
  json rows{rapidjson::kArrayType};
  auto& allocator = rows.GetAllocator();
  for (const auto& [id, error] : runs) {
    json_value row{rapidjson::kObjectType};
    const std::string result =
      is_dry_run ? "selected" : repair_one(workflow, id, kind);
    client::set(row, "id", id, allocator);
    client::set(row, "result", result, allocator);
    client::set(row, "error", error, allocator);
    rows.PushBack(row, allocator);
  }
  ctx.out.list(
    rows,
    {{"RUN", "id"}, {"RESULT", "result"}, {"ERROR", "error", column::prose}});
  return 0;
}

} // namespace queen::ctl
