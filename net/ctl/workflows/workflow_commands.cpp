// Lists, shows and controls workflow runs.

#include "net/ctl/encoding.hpp"
#include "net/ctl/suggested_command.hpp"
#include "net/ctl/terminal_text.hpp"
#include "net/ctl/workflows/bulk_repair.hpp"
#include "net/ctl/workflows/run_record.hpp"
#include "net/ctl/workflows/section.hpp"
#include "net/ctl/workflows/workflow_client.hpp"

#include <fmt/format.h>

#include <sstream>

namespace queen::ctl {

namespace {

constexpr size_t signal_name_bytes_max = 100;
constexpr size_t value_bytes_max = 2 << 20;
/// A worker may start functions for this long after a termination commits,
/// unless a turn has ended the run and it has no children.
constexpr milliseconds start_window{1000};

workflow_client selected_workflow(command_context& ctx) {
  return {ctx, ctx.args.positional(0)};
}

void await_termination(workflow_client& workflow, const std::string& id) {
  const auto deadline = std::chrono::steady_clock::now() + start_window;
  while (std::chrono::steady_clock::now() < deadline) {
    const auto record = workflow.record(id);
    if (has_ended(record) && !client::flag_at(record, "hasChildren"))
      return;
    std::this_thread::sleep_for(milliseconds{25});
  }
}

std::string selected_run(const command_context& ctx) {
  auto id = ctx.args.positional(1);
  if (id.empty() || id.size() > run_id_bytes_max)
    throw command_error{exit_code::usage_error,
                        "a run id must have 1 to 200 bytes"};
  if (id == "." || id == "..")
    throw command_error{exit_code::usage_error, "a run id cannot be . or .."};
  return id;
}

/// `,"<name>":<value>` from --data or --file, or "" without them.
std::string value_member(const command_context& ctx, std::string_view name) {
  const bool has_data = ctx.args.has("data"), has_file = ctx.args.has("file");
  if (!has_data && !has_file)
    return "";
  if (has_data && has_file)
    throw command_error{exit_code::usage_error,
                        "use either --data or --file, not both"};
  std::string reason;
  const auto value =
    client::read_json(has_data ? decode_text(ctx.args.text("data"), "--data")
                               : read_file(ctx.args.text("file")),
                      &reason);
  if (!value)
    throw command_error{exit_code::usage_error,
                        fmt::format("the {} is not JSON: {}", name, reason)};
  const auto text = client::write_json(*value);
  if (text.size() > value_bytes_max)
    throw command_error{exit_code::usage_error,
                        fmt::format("the {} has {} bytes; the limit is {}",
                                    name, text.size(), value_bytes_max)};
  return fmt::format(R"(,"{}":{})", name, text);
}

command_error run_not_found(const command_context& ctx) {
  return command_error{exit_code::usage_error,
                       fmt::format(R"(workflow "{}" has no run "{}")",
                                   ctx.args.positional(0), selected_run(ctx))};
}

int report_ended(command_context& ctx, const json_value& record) {
  return ctx.nothing_to_do(fmt::format("run \"{}\" has already ended: {}",
                                       selected_run(ctx),
                                       client::text_at(record, "status")));
}

int report_request(command_context& ctx, std::string_view result) {
  json value{rapidjson::kObjectType};
  client::set(value, "workflow", ctx.args.positional(0), value.GetAllocator());
  client::set(value, "id", selected_run(ctx), value.GetAllocator());
  client::set(value, "result", result, value.GetAllocator());
  ctx.out.outcome(fmt::format("run \"{}\": {}", selected_run(ctx), result),
                  value);
  return 0;
}

json_value count_runs(workflow_client workflow,
                      json::AllocatorType& allocator) {
  std::map<std::string, int64_t> totals{
    {"open", 0}, {"blocked", 0}, {"stalled", 0}, {"failed", 0}};
  std::map<std::string, int64_t> versions;
  workflow.each_index_key("", [&](const std::string& key, const json_value&) {
    const auto slash = key.find('/');
    if (const auto total = totals.find(key.substr(0, slash));
        total != totals.end())
      ++total->second;
    if (key.starts_with("open/"))
      ++versions[key.substr(slash + 1, key.find('/', slash + 1) - slash - 1)];
    return true;
  });
  workflow.each_stalled([&](const std::string&, const json_value&) {
    ++totals["stalled"];
    return true;
  });
  json_value row{rapidjson::kObjectType}, by_version{rapidjson::kObjectType};
  client::set(row, "name", workflow.name(), allocator);
  for (const auto& [status, count] : totals)
    client::set(row, status, json_value{count}, allocator);
  for (const auto& [version, count] : versions)
    client::set(by_version, version, json_value{count}, allocator);
  client::set(row, "byVersion", std::move(by_version), allocator);
  return row;
}

std::vector<std::string> workflow_names(command_context& ctx) {
  const auto response = ctx.get("/api/v1/resources/queues?q=wf.");
  std::vector<std::string> names;
  for (const auto& queue : client::list_at(response.body, "queues").GetArray())
    if (auto name = workflow_of(client::text_at(queue, "name")); !name.empty())
      names.push_back(std::move(name));
  return names;
}

int list_workflows(command_context& ctx) {
  json rows{rapidjson::kArrayType};
  for (const auto& name : workflow_names(ctx))
    rows.PushBack(count_runs({ctx, name}, rows.GetAllocator()),
                  rows.GetAllocator());
  ctx.out.list(rows, {{"WORKFLOW", "name"},
                      {"OPEN", "open", column::number},
                      {"BLOCKED", "blocked", column::number},
                      {"STALLED", "stalled", column::number},
                      {"FAILED", "failed", column::number},
                      {"OPEN BY VERSION", "byVersion", column::data}});
  return 0;
}

int list_runs(command_context& ctx) {
  auto workflow = selected_workflow(ctx);
  workflow.require_known();
  const auto status = ctx.args.text("status");
  const bool is_stored_status =
    !status.empty() && status != "open" && status != "stalled";
  json rows{rapidjson::kArrayType};
  // By start time, as JSON text. It never holds more than the limit.
  std::multimap<double, std::string, std::greater<>> newest;
  const auto add = [&](const std::string& id, const json_value& record) {
    if (is_stored_status && client::text_at(record, "status") != status)
      return true;
    if (ctx.args.enabled("newest")) {
      json scratch;
      newest.emplace(client::number_at(record, "startedAt",
                                       std::numeric_limits<double>::max()),
                     client::write_json(summarize_run(
                       workflow.name(), id, record, scratch.GetAllocator())));
      if (static_cast<int64_t>(newest.size()) > ctx.args.number("limit"))
        newest.erase(std::prev(newest.end()));
      return true;
    }
    if (rows.Size() == ctx.args.number("limit")) {
      ctx.out.warn("there are more runs; raise --limit to list them");
      return false;
    }
    rows.PushBack(
      summarize_run(workflow.name(), id, record, rows.GetAllocator()),
      rows.GetAllocator());
    return true;
  };
  if (status == "stalled")
    workflow.each_stalled(add);
  else if (status == "blocked" || status == "failed")
    workflow.each_index_key(status + "/", [&](const std::string& id, auto&) {
      return add(id, workflow.record(id));
    });
  else if (status == "open" || status == "running")
    workflow.each_index_key("open/", [&](const std::string& key, auto&) {
      const auto id = key.substr(key.find('/') + 1);
      return add(id, workflow.record(id));
    });
  else
    workflow.each_record(add);
  for (const auto& [started_at, row] : newest)
    rows.PushBack(
      client::copy(client::read_json(row).value(), rows.GetAllocator()),
      rows.GetAllocator());
  ctx.out.list(rows, run_columns());
  return 0;
}

void print_run(output& out, const json_value& run) {
  columns fields{{"Workflow", "workflow"},
                 {"Run", "id"},
                 {"Status", "status", column::state},
                 {"Stalled", "stalled"},
                 {"Version", "version"},
                 {"Restarts", "restarts"},
                 {"Cancelling", "cancelling"},
                 {"Progress", "progress", column::data},
                 {"Starts", "startAt", column::time},
                 {"Started", "startedAt", column::time},
                 {"Ended", "endedAt", column::time},
                 {"Parent workflow", "parent.workflow"},
                 {"Parent run", "parent.id"},
                 {"Result", "value", column::data},
                 {"Last error", "error.message"},
                 {"Next retry", "nextRetryAt", column::time}};
  std::erase_if(fields,
                [&](auto& field) { return !client::find(run, field.path); });
  out.object(run, fields);
  if (!out.is_table())
    return;
  std::istringstream stack{client::text_at(run, "error.stack")};
  for (std::string frame; std::getline(stack, frame);)
    out.line("    " + frame);
  print_section(out, "Timeline", run["timeline"],
                {{"TIME", "at", column::time},
                 {"EVENT", "event", column::state},
                 {"NAME", "name"},
                 {"MS", "ms", column::number},
                 {"VALUE", "value", column::data},
                 {"ERROR", "error.message", column::prose}});
  print_section(out, "Failed attempts", run["attempts"],
                {{"TIME", "at", column::time},
                 {"NAME", "name"},
                 {"MS", "ms", column::number},
                 {"ERROR", "error.message", column::prose}});
  const bool blocked = client::text_at(run, "status") == "blocked";
  print_section(out, blocked ? "Open before it was blocked" : "Pending",
                run["pending"],
                {{"OPERATION", "operation"},
                 {"WAITS FOR", "waitsFor"},
                 {"SINCE", "since", column::time},
                 {"UNTIL", "until", column::time},
                 {"FAILURES", "failures", column::number},
                 {"LAST ERROR", "error.message", column::prose}});
  for (const auto& operation : run["pending"].GetArray())
    if (client::find(operation, "child"))
      out.line(
        "Child: " +
        command_line({"workflow", "show", client::text_at(operation, "child"),
                      client::text_at(operation, "childId")}));
  print_section(out, "Dead letters", run["deadLetters"],
                {{"FAILED", "failedAt", column::time},
                 {"MESSAGE", "data", column::data},
                 {"ERROR", "errorMessage", column::prose}});
  const bool is_retryable = client::flag_at(run, "retryable");
  if (client::text_at(run, "error.code") == "ambiguous_key")
    out.note(
      "check its calls in the other system, then run: " +
      command_line({"workflow", "accept-keys", client::text_at(run, "workflow"),
                    client::text_at(run, "id")}));
  else if (client::flag_at(run, "stalled") || blocked || is_retryable)
    out.note("fix the cause, then run: " +
             command_line({"workflow", is_retryable ? "retry" : "resume",
                           client::text_at(run, "workflow"),
                           client::text_at(run, "id")}));
}

void warn_of_unknown_signals(command_context& ctx, const json& dead_letters) {
  for (const auto& letter :
       client::list_at(dead_letters, "messages").GetArray())
    if (const auto reason = client::text_at(letter, "errorMessage");
        reason.contains("unknown signal \""))
      ctx.out.warn(fmt::format(
        "{}. It will be rejected again unless the code now declares it; "
        "\"queenctl needs\" then shows how to delete it",
        reason));
}

int show_run(command_context& ctx) {
  auto workflow = selected_workflow(ctx);
  const auto id = selected_run(ctx);
  auto record = workflow.record(id);
  const auto dead = workflow.dead_letters(id);
  warn_of_unknown_signals(ctx, dead);
  const auto& letters = client::list_at(dead, "messages");
  if (record.IsNull() && letters.Empty())
    throw run_not_found(ctx);
  auto& allocator = record.GetAllocator();
  workflow.load_value(client::text_at(record, "uid"), record, allocator);
  auto run = summarize_run(workflow.name(), id, record, allocator);
  client::set(run, "retryable", json_value{retry_obstacle(record).empty()},
              allocator);
  const auto uid = client::text_at(record, "uid");
  if (const auto dot = uid.find('.'); dot != std::string::npos)
    if (const auto count = client::read_json(uid.substr(dot + 1)))
      client::set(run, "restarts", client::copy(*count, allocator), allocator);
  client::set(run, "stalled",
              json_value{!letters.Empty() && !has_ended(record)}, allocator);
  if (const auto retry = workflow.next_retry(record); !retry.empty())
    client::set(run, "nextRetryAt", retry, allocator);
  const auto journal = ctx.args.has("before-restart")
                         ? workflow.entries_before_restart(
                             record, ctx.args.number("before-restart"))
                         : workflow.journal(record);
  json_value timeline{rapidjson::kArrayType}, attempts{rapidjson::kArrayType};
  for (const auto& entry : journal.GetArray()) {
    timeline.PushBack(describe_entry(entry, allocator), allocator);
    append_attempts(attempts, client::text_at(entry, "op"), entry, allocator);
  }
  if (const auto* pending = client::find(record, "pending");
      pending && pending->IsObject())
    for (const auto& [operation, state] : pending->GetObject())
      append_attempts(attempts, client::text_of(operation), state, allocator);
  client::set(run, "attempts", std::move(attempts), allocator);
  client::set(run, "timeline", std::move(timeline), allocator);
  client::set(run, "deadLetters", client::copy(letters, allocator), allocator);
  print_run(ctx.out, run);
  if (client::number_at(dead, "total") > letters.Size())
    ctx.out.warn("only the newest dead letters are shown");
  return 0;
}

int await_result(command_context& ctx, workflow_client& workflow) {
  constexpr milliseconds poll_interval{200};
  const auto id = selected_run(ctx);
  const auto began = std::chrono::steady_clock::now();
  for (; !command_context::interrupted;
       std::this_thread::sleep_for(poll_interval)) {
    auto record = workflow.record(id);
    if (record.IsNull())
      throw run_not_found(ctx);
    const auto status = client::text_at(record, "status");
    if (status == "completed") {
      workflow.load_value(client::text_at(record, "uid"), record,
                          record.GetAllocator());
      const json_value null;
      const auto* value = client::find(record, "value");
      if (ctx.out.is_table())
        ctx.out.json_text(value ? *value : null);
      else
        ctx.out.object(value ? *value : null, {});
      return 0;
    }
    if (has_ended(record))
      throw command_error{
        exit_code::failure,
        fmt::format("run \"{}\" {}: {}", id, status,
                    client::text_at(record, "error.message"))};
    if (std::chrono::duration_cast<milliseconds>(
          std::chrono::steady_clock::now() - began) >=
        ctx.args.duration("timeout"))
      throw command_error{
        exit_code::failure,
        fmt::format("timed out: run \"{}\" is {}, and continues", id, status)};
  }
  throw command_error{exit_code::interrupted};
}

int start_run(command_context& ctx) {
  auto workflow = selected_workflow(ctx);
  const auto id = selected_run(ctx);
  const auto message =
    fmt::format(R"({{"type":"start"{}}})", value_member(ctx, "input"));
  const bool wait = ctx.args.enabled("wait");
  if (!wait && ctx.args.has("timeout"))
    throw command_error{exit_code::usage_error, "--timeout requires --wait"};
  workflow.ensure_queue();
  if (!workflow.start(id, message, ctx.args.enabled("again"))) {
    const auto reason =
      fmt::format("run \"{}\" already exists, and keeps its input", id);
    if (!wait)
      return ctx.nothing_to_do(reason);
    ctx.out.warn(reason);
  }
  return wait ? await_result(ctx, workflow) : report_request(ctx, "started");
}

int signal_run(command_context& ctx) {
  auto workflow = selected_workflow(ctx);
  const auto id = selected_run(ctx);
  const auto name = ctx.args.positional(2);
  if (name.empty() || name.size() > signal_name_bytes_max || name.contains('|'))
    throw command_error{exit_code::usage_error,
                        "a signal name must have 1 to 100 bytes, and no \"|\""};
  if (ctx.args.has("key") && ctx.args.text("key").empty())
    throw command_error{exit_code::usage_error, "--key must not be empty"};
  const auto message =
    fmt::format(R"({{"type":"signal","name":{}{}}})", client::quoted(name),
                value_member(ctx, "value"));
  const auto record = workflow.record(id);
  if (has_ended(record))
    return report_ended(ctx, record);
  if (record.IsNull())
    workflow.ensure_queue();
  const bool sent = workflow.push(id, message, ctx.args.text("key"));
  if (record.IsNull() || client::text_at(record, "status") == "unstarted")
    ctx.out.warn("the run has not started; the signal is kept for it");
  return report_request(ctx, sent ? "signal sent" : "duplicate signal");
}

int stop_run(command_context& ctx) {
  const auto type = leaf_name(*ctx.args.selected());
  auto workflow = selected_workflow(ctx);
  const auto id = selected_run(ctx);
  const auto has_started = [](const json_value& record) {
    return !record.IsNull() && client::text_at(record, "status") != "unstarted";
  };
  auto record = workflow.record(id);
  // A start that was only pushed has no record until its first turn commits,
  // which can happen between these reads.
  if (!has_started(record) && !workflow.has_unhandled_message(id)) {
    record = workflow.record(id);
    if (!has_started(record))
      throw run_not_found(ctx);
  }
  if (!has_started(record))
    ctx.out.warn("no worker has started the run; the request applies if its "
                 "start has been sent");
  // Stopping a failed run prevents its retry, and children can outlive a run.
  const bool stops_children =
    type == "terminate" && client::flag_at(record, "hasChildren");
  if (has_ended(record) && !stops_children && !retry_obstacle(record).empty())
    return report_ended(ctx, record);
  if (type == "terminate")
    ctx.confirm(fmt::format("this ends run \"{}\" of {} without compensation.",
                            id, workflow.name()));
  else
    ctx.print_server_once();
  workflow.stop(id, type);
  if (type == "terminate")
    await_termination(workflow, id);
  return report_request(ctx, fmt::format("{} requested", type));
}

/// Throws unless the command names either one run or all of them.
bool selects_all_runs(const command_context& ctx) {
  const bool all = ctx.args.enabled("all");
  if (all == (ctx.args.positionals().size() > 1))
    throw command_error{exit_code::usage_error,
                        "give either a run id or --all"};
  for (const char* name : {"error", "limit", "dry-run"})
    if (!all && ctx.args.has(name))
      throw command_error{exit_code::usage_error,
                          fmt::format("--{} requires --all", name)};
  return all;
}

int retry_run(command_context& ctx) {
  auto workflow = selected_workflow(ctx);
  if (selects_all_runs(ctx))
    return repair_all(ctx, workflow, repair_kind::retry);
  const auto id = selected_run(ctx);
  if (workflow.record(id).IsNull())
    throw run_not_found(ctx);
  if (const auto obstacle = workflow.retry(id); !obstacle.empty())
    return ctx.nothing_to_do(fmt::format("run {} cannot be retried: {}",
                                         client::quoted(id), obstacle));
  return report_request(ctx, "retry requested");
}

int resume_run(command_context& ctx) {
  auto workflow = selected_workflow(ctx);
  if (selects_all_runs(ctx))
    return repair_all(ctx, workflow, repair_kind::resume);
  const auto id = selected_run(ctx);
  const auto record = workflow.record(id);
  if (has_ended(record))
    return report_ended(ctx, record);
  workflow.ensure_queue();
  warn_of_unknown_signals(ctx, workflow.dead_letters(id));
  const auto replay = workflow.replay_dead_letters(id);
  if (!workflow.wake(id, record) && client::number_at(replay, "moved") == 0)
    return ctx.nothing_to_do(fmt::format(
      "run \"{}\" has not started, and has no dead letter to replay", id));
  ctx.out.note("replayed " +
               pluralize(client::text_at(replay, "moved"), "dead letter"));
  if (client::number_at(replay, "remaining") > 0)
    ctx.out.warn("some dead letters remain; run the command again");
  return report_request(ctx, "resume requested");
}

int dismiss_run(command_context& ctx) {
  auto workflow = selected_workflow(ctx);
  if (selects_all_runs(ctx))
    return repair_all(ctx, workflow, repair_kind::dismiss);
  const auto id = selected_run(ctx);
  const auto record = workflow.record(id);
  if (record.IsNull())
    throw run_not_found(ctx);
  if (const auto status = client::text_at(record, "status"); status != "failed")
    return ctx.nothing_to_do(fmt::format("run {} has not failed: it is {}",
                                         client::quoted(id), status));
  workflow.dismiss(id);
  return report_request(ctx, "dismissed");
}

int accept_keys_of_all_runs(command_context& ctx) {
  const bool has_name = !ctx.args.positionals().empty();
  if (has_name)
    selected_workflow(ctx).ensure_queue();
  const auto names = has_name ? std::vector<std::string>{ctx.args.positional(0)}
                              : workflow_names(ctx);
  if (names.empty())
    return ctx.nothing_to_do("there is no workflow");
  ctx.confirm(fmt::format("this lets all runs of {} use keys that other calls "
                          "may have used before the restore.",
                          has_name ? names.front() : "every workflow"));
  json rows{rapidjson::kArrayType};
  for (const auto& name : names) {
    const auto waiting = workflow_client{ctx, name}.accept_all_keys();
    json_value row{rapidjson::kObjectType};
    client::set(row, "workflow", name, rows.GetAllocator());
    client::set(row, "continued", json_value{waiting}, rows.GetAllocator());
    rows.PushBack(row, rows.GetAllocator());
  }
  ctx.out.list(rows, {{"WORKFLOW", "workflow"},
                      {"RUNS CONTINUED", "continued", column::number}});
  return 0;
}

int accept_keys(command_context& ctx) {
  const bool all = ctx.args.enabled("all");
  if (all == (ctx.args.positionals().size() > 1))
    throw command_error{exit_code::usage_error,
                        "give either a run id or --all"};
  if (all)
    return accept_keys_of_all_runs(ctx);
  auto workflow = selected_workflow(ctx);
  const auto id = selected_run(ctx);
  const auto record = workflow.record(id);
  if (record.IsNull())
    throw run_not_found(ctx);
  if (has_ended(record) && !retry_obstacle(record).empty())
    return report_ended(ctx, record);
  workflow.accept_keys(id);
  return report_request(ctx, "keys accepted");
}

} // namespace

std::vector<command> workflow_commands() {
  const flag data{"data", flag_type::text, "JSON value of at most 2 MiB"};
  const flag file{"file", flag_type::file,
                  "Read the value from this file, or from stdin for -", "",
                  'f'};
  const std::vector<flag> bulk{
    {"all", flag_type::none, "All such runs of the workflow, instead of one"},
    {"error", flag_type::text,
     "With --all: only runs whose error has this code or contains this text"},
    {"limit", flag_type::number, "With --all: maximum number of runs", "1000"},
    {"dry-run", flag_type::none,
     "With --all: list the runs, and change nothing"},
    {"yes", flag_type::none, "Skip the confirmation prompt of --all"}};
  return {
    {.name = "workflow",
     .help = "Inspect and control workflow runs",
     .aliases = "workflows wf"},
    {.name = "workflow list",
     .help = "List workflows with their open, blocked, stalled and failed runs",
     .aliases = "ls",
     .run = &list_workflows},
    {.name = "workflow runs",
     .help = "List the runs of a workflow",
     .arguments = "<name>",
     .flags = {{.name = "status",
                .type = flag_type::text,
                .help = "Only runs with this status",
                .choices = "open stalled unstarted queued running blocked "
                           "completed failed cancelled"},
               {"limit", flag_type::number, "Maximum number of runs", "100"},
               {"newest", flag_type::none,
                "Sort by start time instead of id; reads every matching run"}},
     .run = &list_runs,
     .details = "An open run is running or blocked. A stalled run has a dead "
                "letter and has not ended."},
    {.name = "workflow show",
     .help = "Show a run's timeline, what it waits for and its last error",
     .arguments = "<name> <id>",
     .aliases = "describe",
     .flags =
       {{"before-restart", flag_type::number,
         "Show the timeline that ended with this restart, counted from 1"}},
     .run = &show_run},
    {.name = "workflow start",
     .help = "Start a run; exits with 4 if it exists",
     .arguments = "<name> <id>",
     .flags = {data,
               file,
               {"again", flag_type::none, "Replace a run that has ended"},
               {"wait", flag_type::none,
                "Print the result, also of an existing run; exits with 2 if "
                "the run does not complete"},
               {"timeout", flag_type::duration, "How long to wait", "30s"}},
     .run = &start_run},
    {.name = "workflow signal",
     .help = "Send a signal to a run",
     .arguments = "<name> <id> <signal>",
     .flags = {data, file, {"key", flag_type::text, "Deduplication key"}},
     .run = &signal_run},
    {.name = "workflow cancel",
     .help = "Cancel a run, and let its code compensate",
     .arguments = "<name> <id>",
     .run = &stop_run},
    {.name = "workflow terminate",
     .help = "End a run and its descendants without running their code",
     .arguments = "<name> <id>",
     .flags = {{"yes", flag_type::none, "Skip the confirmation prompt"}},
     .run = &stop_run},
    {.name = "workflow resume",
     .help = "Replay the dead letters of a blocked or stalled run, restore its "
             "timers, and retry it now",
     .arguments = "<name> [id]",
     .flags = bulk,
     .run = &resume_run},
    {.name = "workflow retry",
     .help = "Continue a failed run from the function that failed; exits with "
             "4 if it cannot",
     .arguments = "<name> [id]",
     .flags = bulk,
     .run = &retry_run},
    {.name = "workflow dismiss",
     .help =
       "Remove a failed run from alerts, lists of failed runs and bulk retries",
     .arguments = "<name> [id]",
     .flags = bulk,
     .run = &dismiss_run},
    {.name = "workflow accept-keys",
     .help = "Let runs from before a restore use step.key",
     .arguments = "[name] [id]",
     .flags =
       {{"all", flag_type::none,
         "All runs of the workflow, or without a name, of every workflow"},
        {"yes", flag_type::none, "Skip the confirmation prompt of --all"}},
     .run = &accept_keys},
  };
}

} // namespace queen::ctl
