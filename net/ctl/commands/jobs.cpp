// The `job` commands.

#include "net/ctl/command_context.hpp"
#include "net/ctl/terminal_text.hpp"

#include <fmt/format.h>

namespace queen::ctl {

namespace {

std::string jobs_path(command_context& ctx) {
  return client::path({"/api/v1/jobs/", ctx.args.positional(0)});
}

/// A missing job ends the command with exit code 4.
json_response request_job(command_context& ctx, const char* method) {
  const auto name = ctx.args.positional(1);
  if (name.empty())
    throw command_error{exit_code::usage_error,
                        "the job's name must not be empty"};
  const auto response =
    ctx.server().call({method, jobs_path(ctx) + client::path({"/", name})});
  if (response.status == 404)
    if (auto body = client::read_json(response.body);
        body && client::text_at(*body, "code") == "not_found") {
      ctx.nothing_to_do(client::text_at(*body, "error"));
      throw command_error{exit_code::nothing_to_do};
    }
  return ctx.check_response(response);
}

columns job_progress_columns(column subject) {
  return {subject,
          {"STATUS", "status", column::state},
          {"ATTEMPTS", "attempts", column::number},
          {"RETRIES", "retryCount", column::number},
          {"NEXT ATTEMPT", "nextAttemptAt", column::time},
          {"FINISHED", "finishedAt", column::time, true},
          {"WORKER", "worker", column::text, true},
          {"ERROR", "error", column::prose}};
}

/// Says what holds back a waiting job, such as a rate limit or a pause.
void explain_wait(command_context& ctx, const std::string& group) {
  const auto response = ctx.server().call(
    {"GET",
     client::query{client::path({"/api/v1/pop/queue/", ctx.args.positional(0),
                                 "/partition/", ctx.args.positional(1)})}
       .add("consumerGroup", group)
       .add("explain", "true")});
  const auto body = client::read_json(response.body);
  if (!response.good() || !body)
    return ctx.out.note(fmt::format("cannot tell why the job waits for {}: {}",
                                    group, to_command_error(response).what()));
  for (auto& partition : client::list_at(*body, "partitions").GetArray())
    if (const auto state = client::text_at(partition, "state");
        state != "ready")
      ctx.out.note(fmt::format("held back for {}: {}", group, state));
}

int show_job(command_context& ctx) {
  const auto response = request_job(ctx, "GET");
  ctx.out.object(response.body,
                 {{"Name", "name"},
                  {"Status", "status", column::state},
                  {"Created", "createdAt", column::time},
                  {"Next attempt", "nextAttemptAt", column::time},
                  {"Error", "error"},
                  {"Headers", "headers", column::data, true},
                  {"Payload", "data", column::data}},
                 response.text);
  if (ctx.out.is_table() &&
      client::text_at(response.body, "error") == "delivery limit")
    ctx.out.note("its lease expired deliveryLimit times without an ack: the "
                 "job crashes or hangs its worker, or needs a longer lease");
  auto& groups = client::list_at(response.body, "groups");
  if (ctx.out.is_table() && !groups.Empty()) {
    ctx.out.line("");
    ctx.out.list(groups, job_progress_columns({"CG", "consumerGroup"}));
    for (auto& group : groups.GetArray())
      if (client::text_at(group, "status") == "waiting")
        explain_wait(ctx, client::text_at(group, "consumerGroup"));
  }
  return 0;
}

client::query job_selection(command_context& ctx) {
  return client::query{jobs_path(ctx)}
    .add("consumerGroup", ctx.args.text("cg"))
    .add("partition", ctx.args.text("partition"));
}

int list_jobs(command_context& ctx) {
  json rows{rapidjson::kArrayType};
  auto& allocator = rows.GetAllocator();
  constexpr int64_t page_rows_max = 1000;
  const auto limit = ctx.args.number("limit");
  auto after = ctx.args.text("after");
  do { // A page may be short although more jobs follow.
    const auto page =
      ctx.get(job_selection(ctx)
                .add("status", ctx.args.text("status"))
                .add("limit", std::min(limit - rows.Size(), page_rows_max))
                .add("after", after));
    for (auto& job : client::list_at(page.body, "jobs").GetArray())
      rows.PushBack(client::copy(job, allocator), allocator);
    after = client::text_at(page.body, "nextAfter");
  } while (!after.empty() && rows.Size() < limit);
  ctx.out.list(rows, job_progress_columns({"NAME", "name"}));
  if (!after.empty())
    ctx.out.note(fmt::format("more results may follow: use --after={}", after));
  return 0;
}

int count_jobs(command_context& ctx) {
  const auto page = ctx.get(job_selection(ctx).add("limit", 1));
  ctx.out.object(page.body["counts"],
                 {{"Scheduled", "scheduled", column::number},
                  {"Waiting", "waiting", column::number},
                  {"Running", "running", column::number},
                  {"Retrying", "retrying", column::number},
                  {"Completed", "completed", column::number},
                  {"Dead", "dead", column::number},
                  {"Cancelled", "cancelled", column::number},
                  {"Skipped", "skipped", column::number}},
                 page.text);
  if (client::flag_at(page.body, "approximate"))
    ctx.out.warn("the counts are approximate");
  return 0;
}

/// The list of jobs shows a recurring timer like a job that runs once.
void warn_of_recurring_timers(command_context& ctx) {
  for (size_t i = 1; i < ctx.args.positionals().size(); ++i) {
    const auto name = ctx.args.positional(i);
    if (name.empty())
      continue;
    const auto response = ctx.server().call(
      {"GET",
       client::path({"/api/v1/timers/", ctx.args.positional(0), "/", name})});
    const auto timer = client::read_json(response.body);
    if (!response.good() || !timer)
      return ctx.out.warn(
        fmt::format("cannot tell whether this ends a recurring timer: {}",
                    to_command_error(response).what()));
    if (client::number_at(*timer, "every") > 0 ||
        !client::text_at(*timer, "cron").empty())
      ctx.out.warn(fmt::format(
        "{} is a recurring timer; this cancels all of its future runs",
        client::quoted(name)));
  }
}

int cancel_job(command_context& ctx) {
  const auto response = request_job(ctx, "DELETE");
  const auto name = ctx.args.positional(1);
  // Not `changed`, which is false if the first response was lost.
  if (auto status = client::text_at(response.body, "status");
      status != "cancelled")
    return ctx.nothing_to_do(
      fmt::format("job \"{}\" is already {}", name, status));
  auto outcome = fmt::format("job \"{}\" is cancelled", name);
  for (auto& group : client::list_at(response.body, "groups").GetArray())
    if (client::text_at(group, "status") == "dead")
      outcome = fmt::format(
        "cancelled the unfinished runs of job \"{}\", but it also has a dead "
        "run, which \"queenctl job retry --dead\" repeats unless you delete "
        "its dead letter",
        name);
  ctx.out.outcome(outcome, response.body);
  return 0;
}

/// The member of a request that selects the named jobs, or all.
std::string selected_jobs(command_context& ctx) {
  std::vector<std::string> names;
  for (size_t i = 1; i < ctx.args.positionals().size(); ++i)
    names.push_back(client::quoted(ctx.args.positional(i)));
  if (names.empty() != ctx.args.enabled("all"))
    throw command_error{exit_code::usage_error,
                        "give either job names or --all"};
  return names.empty() ? std::string{R"("all":true)"}
                       : fmt::format(R"("names":[{}])", fmt::join(names, ","));
}

int cancel_jobs(command_context& ctx) {
  ctx.reject_empty({"status", "partition"});
  auto members = selected_jobs(ctx);
  std::string filters;
  for (const char* name : {"status", "partition"})
    if (ctx.args.has(name)) {
      const auto value = client::quoted(ctx.args.text(name));
      members += fmt::format(R"(,"{}":{})", name, value);
      filters +=
        fmt::format(" {} {} {}", filters.empty() ? "with" : "and", name, value);
    }
  if (ctx.args.enabled("all"))
    ctx.confirm(fmt::format("this cancels every unfinished job of {}{}.",
                            client::quoted(ctx.args.positional(0)), filters));
  else if (!filters.empty())
    throw command_error{exit_code::usage_error,
                        "--status and --partition need --all"};
  ctx.print_server_once();
  warn_of_recurring_timers(ctx);
  if (ctx.args.positionals().size() == 2)
    return cancel_job(ctx);
  int64_t total = 0;
  for (std::string position;;) {
    auto page = ctx.post(jobs_path(ctx) + "/cancel",
                         fmt::format("{{{}{}}}", members, position));
    total += static_cast<int64_t>(client::number_at(page.body, "cancelled"));
    if (const auto after = client::text_at(page.body, "nextAfter");
        !after.empty()) {
      position = R"(,"after":)" + client::quoted(after);
      continue;
    }
    if (total == 0)
      return ctx.nothing_to_do("no selected job is unfinished");
    page.body["cancelled"] = total;
    ctx.out.outcome("cancelled " + pluralize(std::to_string(total), "job"),
                    page.body);
    return 0;
  }
}

int retry_dead_jobs(command_context& ctx, const std::string& members) {
  if (ctx.args.enabled("all"))
    ctx.confirm(fmt::format("this runs the dead jobs of {} again.",
                            client::quoted(ctx.args.positional(0))));
  const auto response = ctx.post(jobs_path(ctx) + "/retry",
                                 fmt::format(R"({{{},"dead":true}})", members));
  if (client::number_at(response.body, "remaining") > 0)
    ctx.out.warn("some dead jobs remain; run the command again");
  const auto count = client::text_at(response.body, "retried");
  if (count == "0")
    return ctx.nothing_to_do(
      "no selected job has a dead letter to retry; \"queenctl dlq list\" also "
      "shows those of deleted consumer groups and of jobs that were pushed "
      "again, which \"queenctl dlq redrive\" can replay");
  ctx.out.outcome("retried " + pluralize(count, "dead job"), response.body);
  return 0;
}

int retry_jobs(command_context& ctx) {
  ctx.reject_empty({"cg"});
  auto members = selected_jobs(ctx);
  if (ctx.args.has("cg"))
    members += R"(,"consumerGroup":)" + client::quoted(ctx.args.text("cg"));
  if (ctx.args.enabled("dead"))
    return retry_dead_jobs(ctx, members);
  const auto response =
    ctx.post(jobs_path(ctx) + "/retry", "{" + members + "}");
  const auto count = client::text_at(response.body, "retried");
  if (count == "0")
    return ctx.nothing_to_do(
      "no selected job is in a backoff; \"queenctl job list\" shows each "
      "status. To run a dead job again, add --dead");
  ctx.out.outcome(
    fmt::format("ended {} backoff{}", count, count == "1" ? "" : "s"),
    response.body);
  return 0;
}

} // namespace

std::vector<command> job_commands() {
  const flag group{"cg", flag_type::group,
                   "Consumer group; without it, all groups"};
  const flag partition{"partition", flag_type::text,
                       "Filter by the partition that the producer named"};
  const flag yes{"yes", flag_type::none, "Skip the confirmation prompt"};
  return {
    {.name = "job",
     .help = "Manage the jobs of an unordered queue",
     .aliases = "jobs"},
    {.name = "job status",
     .help = "Show a job with its attempts and error in each consumer group",
     .arguments = "<queue> <name>",
     .aliases = "get describe show",
     .run = &show_job,
     .details =
       "A job's name is its partition, a slash and its transaction id."},
    {.name = "job list",
     .help = "List jobs",
     .arguments = "<queue>",
     .aliases = "ls",
     .flags =
       {{"status", flag_type::text, "Filter by status", "", 0, "",
         "scheduled waiting running retrying completed dead cancelled skipped"},
        group,
        partition,
        {"limit", flag_type::number, "Maximum number of results", "100"},
        {"after", flag_type::text, "Pagination cursor from the previous page"}},
     .run = &list_jobs},
    {.name = "job count",
     .help = "Count jobs by status",
     .arguments = "<queue>",
     .flags = {group, partition},
     .run = &count_jobs},
    {.name = "job cancel",
     .help = "Cancel jobs for every consumer group that has not finished them",
     .arguments = "<queue> [name...]",
     .flags = {{"all", flag_type::none,
                "Cancel every unfinished job that matches the filters"},
               {"status", flag_type::text, "Filter by status", "", 0, "",
                "scheduled waiting running retrying"},
               partition,
               yes},
     .run = &cancel_jobs,
     .details = "Naming a recurring timer cancels all of its future runs; "
                "--all leaves recurring timers."},
    {.name = "job retry",
     .help = "End the backoff of retrying jobs, or run dead jobs again",
     .arguments = "<queue> [name...]",
     .flags = {{"all", flag_type::none, "Retry every job that is in a backoff"},
               {"dead", flag_type::none,
                "Select dead jobs instead; each runs only in the group in "
                "which it failed"},
               group,
               yes},
     .run = &retry_jobs},
  };
}

} // namespace queen::ctl
