// Consumer group commands: lag, seek, pause and delete.

#include "net/ctl/commands/flow.hpp"
#include "net/ctl/commands/seek.hpp"
#include "net/ctl/terminal_text.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::ctl {

constexpr std::string_view default_group = "__QUEUE_MODE__";

constexpr const char* all_subscriptions =
  "/api/v1/consumer-groups?missingQueues=true";

/// The name of a missing queue is empty if the group subscribes by labels.
static std::vector<std::string> queues_of(const json_response& groups,
                                          const std::string& group) {
  std::vector<std::string> queues;
  for (auto& row : groups.body.GetArray())
    if (client::text_at(row, "name") == group)
      queues.push_back(client::text_at(row, "queueName"));
  return queues;
}

/// Uses the group list, because a group's description omits queues in which it
/// has no cursor yet.
static std::vector<std::string> subscribed_queues(command_context& ctx,
                                                  const std::string& group) {
  return queues_of(ctx.get_current("/api/v1/consumer-groups"), group);
}

/// Includes the queues that do not exist.
static std::vector<std::string>
all_subscribed_queues(command_context& ctx, const std::string& group) {
  return queues_of(ctx.get_current(all_subscriptions), group);
}

bool group_exists(command_context& ctx, const std::string& group,
                  const std::string& queue) {
  auto queues = subscribed_queues(ctx, group);
  return std::ranges::contains(queues, queue);
}

/// Whether a consumer group that never pops would keep later messages for ever.
static bool retention_waits_for_groups(const json_value& queue) {
  const auto* options = client::find(queue, "options");
  return options && client::text_at(*options, "retentionEnabled") == "true" &&
         client::text_at(*options, "completedRetentionSeconds") != "0";
}

static std::vector<std::string> groups_of_queue(command_context& ctx,
                                                const std::string& queue) {
  std::vector<std::string> groups;
  auto subscriptions = ctx.get_current("/api/v1/consumer-groups");
  for (auto& subscription : subscriptions.body.GetArray())
    if (client::text_at(subscription, "queueName") == queue)
      groups.push_back(client::text_at(subscription, "name"));
  return groups;
}

/// Both previews have a row for each of the same groups. The second question
/// covers later pushes too, because a busy queue outgrows every preview.
static void confirm_larger_purge(command_context& ctx, const json& confirmed,
                                 const json& current) {
  for (rapidjson::SizeType i = 0; i < confirmed.Size(); ++i)
    if (client::number_at(current[i], "skipped") >
        client::number_at(confirmed[i], "skipped"))
      return ctx.confirm(fmt::format(
        "Consumer group \"{}\" would now skip {} instead of {}. Skip all "
        "waiting messages for every group, including any that arrive before "
        "you answer.",
        client::text_at(current[i], "group"),
        pluralize(client::text_at(current[i], "skipped"), "message"),
        client::text_at(confirmed[i], "skipped")));
}

int purge_queue(command_context& ctx) {
  auto queue = ctx.args.positional(0);
  const auto description =
    ctx.get_current(client::path({"/api/v1/resources/queues/", queue}));
  if (client::list_at(description.body, "partitions").Empty()) {
    ctx.out.outcome(fmt::format("queue \"{}\" has no messages", queue),
                    json{rapidjson::kArrayType});
    return 0;
  }
  const auto subscribed = groups_of_queue(ctx, queue);
  auto groups = subscribed;
  if (groups.empty() && retention_waits_for_groups(description.body))
    throw command_error{
      exit_code::usage_error,
      fmt::format("queue \"{0}\" has no consumer group yet, so nothing was "
                  "purged: skip its messages for your workers' group with "
                  "`queenctl cg seek <cg> {0} --to end`",
                  queue)};
  if (groups.empty()) {
    ctx.out.warn(fmt::format(
      "the queue has no consumer group yet, so this applies only to pops "
      "without a group. Workers will still receive the messages; skip them for "
      "your workers' group with `queenctl cg seek <cg> {} --to end`",
      queue));
    groups.emplace_back(default_group);
  }
  auto seek_all = [&](std::string_view body) {
    json rows{rapidjson::kArrayType};
    auto& allocator = rows.GetAllocator();
    for (auto& group : groups) {
      auto response = ctx.post(client::path({"/api/v1/consumer-groups/", group,
                                             "/queues/", queue, "/seek"}),
                               std::string{body});
      auto row = client::copy(response.body, allocator);
      client::set(row, "group", group, allocator);
      rows.PushBack(row, allocator);
    }
    return rows;
  };
  constexpr std::string_view preview_body = R"({"toEnd":true,"dryRun":true})";
  auto preview = seek_all(preview_body);
  auto summary =
    fmt::format("Skip the waiting messages of queue \"{}\":", queue);
  for (auto& row : preview.GetArray())
    summary += fmt::format(" {} for {},", client::text_at(row, "skipped"),
                           client::text_at(row, "group"));
  summary.back() = '.';
  if (ctx.args.enabled("dry-run")) {
    ctx.print_server_once();
    ctx.out.outcome("[dry-run] " + summary, preview);
    return 0;
  }
  ctx.confirm(summary);
  if (!ctx.args.enabled("yes")) {
    confirm_larger_purge(ctx, preview, seek_all(preview_body));
    if (groups_of_queue(ctx, queue) != subscribed)
      throw command_error{exit_code::usage_error,
                          "nothing was purged, because the queue's consumer "
                          "groups have changed; run the command again"};
  }
  ctx.out.outcome(
    fmt::format("purged \"{}\"{}", queue,
                subscribed.empty() ? " only for pops without a group" : ""),
    seek_all(R"({"toEnd":true})"));
  return 0;
}

/// The dry run before a seek. It prints no warnings, which the seek repeats.
static json_response preview_seek(command_context& ctx,
                                  const std::string& target, std::string body) {
  const auto response = ctx.server().call({"POST", target, std::move(body)});
  auto parsed = client::read_json(response.body);
  if (!response.good() || !parsed)
    return ctx.check_response(response);
  json_response preview;
  preview.body = std::move(*parsed);
  return preview;
}

int seek(command_context& ctx, const seek_scope& scope, std::string_view flag) {
  auto destination = ctx.time_flag(flag);
  if (!destination)
    throw command_error{
      exit_code::usage_error,
      fmt::format("--{} is required: {}", flag, accepted_time_formats)};
  std::string group{scope.group.empty() ? default_group : scope.group};
  auto target =
    client::path({"/api/v1/consumer-groups/", group, "/queues/", scope.queue});
  if (!scope.partition.empty())
    target += client::path({"/partitions/", scope.partition});
  target += "/seek";
  auto position_field = destination->is_end ? std::string{R"("toEnd":true)"}
                                            : fmt::format(R"("timestamp":"{}")",
                                                          destination->iso());
  auto scope_text =
    scope.partition.empty()
      ? fmt::format("\"{}\"", scope.queue)
      : fmt::format("\"{}\", partition \"{}\"", scope.queue, scope.partition);
  auto dry_run = ctx.args.enabled("dry-run");
  // Warn even with --quiet, because the name may be misspelled.
  auto report_new_group = [&, is_new = !group_exists(ctx, group, scope.queue)] {
    if (is_new)
      ctx.out.warn(fmt::format(
        "queue \"{}\" had no consumer group \"{}\": this seek {} a new group",
        scope.queue, group, dry_run ? "would create" : "created"));
  };
  ctx.print_server_once();
  // A seek to a past time also skips a backlog that is older than that time.
  const bool may_skip_unnoticed =
    !destination->is_end && destination->timestamp != 0;
  std::string skipped = "0";
  if (dry_run || ctx.out.is_interactive() || may_skip_unnoticed) {
    const auto body = "{" + position_field + ",\"dryRun\":true}";
    auto response =
      dry_run ? ctx.post(target, body) : preview_seek(ctx, target, body);
    skipped = client::text_at(response.body, "skipped");
    auto redelivered = client::text_at(response.body, "again");
    auto summary = fmt::format(
      "{} on {}: {} redelivered, {} skipped", group, scope_text,
      pluralize(redelivered, "message") + (redelivered == "1" ? " is" : " are"),
      skipped);
    if (dry_run) {
      report_new_group();
      ctx.out.outcome("[dry-run] " + summary, response.body);
      return 0;
    }
    if (ctx.out.is_interactive())
      ctx.out.note(summary);
  }
  auto response = ctx.post(target, "{" + position_field + "}");
  report_new_group();
  if (may_skip_unnoticed && skipped != "0")
    ctx.out.warn(fmt::format("skipped {} pushed before that time",
                             pluralize(skipped, "unfinished message")));
  ctx.out.outcome(fmt::format("moved {} on {} to {}", group, scope_text,
                              destination->is_end ? "the end"
                              : destination->timestamp == 0
                                ? "the beginning"
                                : destination->iso()),
                  response.body);
  return 0;
}

namespace {

const columns group_columns{
  {"CG", "name"},
  {"QUEUE", "queueName"},
  {"MESSAGES", "totalLag", column::number},
  {"LAG", "maxTimeLag", column::seconds},
  {"CONFLATION", "conflation"},
  {"PARTITIONS", "partitionCursors", column::number, true},
  {"SUBSCRIBED", "subscriptionCreatedAt", column::time, true}};

int list_groups(command_context& ctx) {
  auto response = ctx.get(all_subscriptions);
  ctx.out.list(response.body, group_columns, response.text);
  if (!response.body.IsArray())
    return 0;
  const auto missing = std::count_if(
    response.body.Begin(), response.body.End(),
    [](const auto& row) { return client::find(row, "queueMissing"); });
  if (missing != 0)
    ctx.out.note(fmt::format(
      "the list includes {} whose queue does not exist; -o json marks each "
      "with queueMissing",
      pluralize(std::to_string(missing), "subscription")));
  return 0;
}

/// Sorted by time lag, largest first.
int list_groups_by_lag(command_context& ctx) {
  auto response = ctx.get("/api/v1/consumer-groups");
  auto min_lag_s = static_cast<double>(ctx.args.number("min-seconds"));
  std::vector<const json_value*> lagging_groups;
  for (auto& group : response.body.GetArray())
    if (client::number_at(group, "maxTimeLag") >= min_lag_s)
      lagging_groups.push_back(&group);
  std::stable_sort(lagging_groups.begin(), lagging_groups.end(),
                   [](auto a, auto b) {
                     return client::number_at(*a, "maxTimeLag") >
                            client::number_at(*b, "maxTimeLag");
                   });
  json rows{rapidjson::kArrayType};
  for (auto group : lagging_groups)
    rows.PushBack(client::copy(*group, rows.GetAllocator()),
                  rows.GetAllocator());
  ctx.out.list(rows, group_columns, response.text);
  return 0;
}

int describe_group(command_context& ctx) {
  auto response =
    ctx.get(client::path({"/api/v1/consumer-groups/", ctx.args.positional(0)}));
  if (!response.body.IsObject() ||
      (response.body.ObjectEmpty() &&
       all_subscribed_queues(ctx, ctx.args.positional(0)).empty()))
    throw command_error{
      exit_code::usage_error,
      fmt::format("consumer group \"{}\" not found", ctx.args.positional(0))};
  if (!ctx.out.is_table()) {
    ctx.out.object(response.body, {}, response.text);
    return 0;
  }
  json rows{rapidjson::kArrayType};
  auto& allocator = rows.GetAllocator();
  for (auto& queue : response.body.GetObject())
    for (auto& partition :
         client::list_at(queue.value, "partitions").GetArray()) {
      auto row = client::copy(partition, allocator);
      client::set(row, "queue", client::text_of(queue.name), allocator);
      rows.PushBack(row, allocator);
    }
  ctx.out.list(rows, {{"QUEUE", "queue"},
                      {"PARTITION", "partition"},
                      {"MESSAGES", "offsetLag", column::number},
                      {"LAG", "timeLagSeconds", column::seconds},
                      {"STATE", "state", column::state},
                      {"UNTIL", "until", column::time},
                      {"WORKER", "worker"},
                      {"ATTEMPTS", "attempts", column::number, true},
                      {"LEASE", "workerId", column::text, true},
                      {"LAST ERROR", "lastError", column::prose, true}});
  return 0;
}

int list_lagging_partitions(command_context& ctx) {
  client::query target{"/api/v1/consumer-groups/lagging"};
  auto response =
    ctx.get(target.add("minLagSeconds", ctx.args.text("min-seconds")));
  ctx.out.list(response.body,
               {{"CG", "consumer_group"},
                {"QUEUE", "queue_name"},
                {"PARTITION", "partition_name"},
                {"MESSAGES", "offset_lag", column::number},
                {"LAG", "time_lag_seconds", column::seconds},
                {"STATE", "state", column::state},
                {"WORKER", "worker"},
                {"OLDEST", "oldest_unconsumed_at", column::time, true}},
               response.text);
  if (response.body.IsArray() && response.body.Empty() &&
      !ctx.args.has("min-seconds"))
    ctx.out.note("no partition lags by an hour or more; use --min-seconds 0 to "
                 "list smaller lags");
  return 0;
}

int seek_group(command_context& ctx) {
  return seek(ctx, {ctx.args.positional(0), ctx.args.positional(1), ""}, "to");
}

/// A seek goes by push time, so it moves forwards wherever the group has an
/// older backlog.
void refuse_to_skip(command_context& ctx, const std::string& group,
                    const std::string& queue) {
  const auto destination = ctx.time_flag("to");
  // The end is an explicit request to skip, and nothing precedes the beginning.
  if (!destination || destination->is_end || destination->timestamp == 0 ||
      (group != default_group && !group_exists(ctx, group, queue)))
    return;
  const auto preview = preview_seek(
    ctx,
    client::path(
      {"/api/v1/consumer-groups/", group, "/queues/", queue, "/seek"}),
    fmt::format(R"({{"timestamp":"{}","dryRun":true}})", destination->iso()));
  const auto skipped = client::text_at(preview.body, "skipped");
  if (skipped == "0")
    return;
  const auto reason = fmt::format(
    "consumer group \"{}\" would skip {} of \"{}\" pushed before {}; choose an "
    "earlier time, or use \"queenctl cg seek\" to skip messages",
    group, pluralize(skipped, "unfinished message"), queue, destination->iso());
  if (!ctx.args.enabled("dry-run"))
    throw command_error{exit_code::usage_error,
                        "nothing was moved, because " + reason};
  ctx.out.warn("without --dry-run, this replay is refused, because " + reason);
}

int replay_group(command_context& ctx) {
  if (!ctx.args.positionals().empty() && ctx.args.positional(0).empty())
    throw command_error{
      exit_code::usage_error,
      "the queue name must not be empty; omit it to select all"};
  auto group = ctx.args.text("cg");
  if (ctx.args.positional(0).empty() && group.empty())
    throw command_error{
      exit_code::usage_error,
      "specify a queue, or --cg to replay all queues of a consumer group"};
  const auto queues = ctx.args.positional(0).empty()
                        ? subscribed_queues(ctx, group)
                        : std::vector<std::string>{ctx.args.positional(0)};
  for (auto& queue : queues)
    refuse_to_skip(ctx, group.empty() ? std::string{default_group} : group,
                   queue);
  for (auto& queue : queues)
    seek(ctx, {group, queue, ""}, "to");
  if (const auto to = ctx.time_flag("to"); to && !to->is_end && !queues.empty())
    ctx.out.note("a step that runs again schedules its delayed jobs again "
                 "under new names, even those that were cancelled");
  return queues.empty() ? ctx.nothing_to_do(
                            fmt::format("consumer group \"{}\" not found on {}",
                                        group, ctx.server_name()))
                        : 0;
}

int delete_group(command_context& ctx) {
  ctx.reject_empty({"queue"});
  auto group = ctx.args.positional(0);
  auto queue = ctx.args.text("queue");
  auto queues = all_subscribed_queues(ctx, group);
  if (queue.empty() ? queues.empty() : !std::ranges::contains(queues, queue))
    return ctx.nothing_to_do(fmt::format(
      "consumer group \"{}\"{} not found on {}", group,
      queue.empty() ? "" : " of queue \"" + queue + "\"", ctx.server_name()));
  std::replace(queues.begin(), queues.end(), std::string{},
               std::string{"labels that no queue has"});
  ctx.confirm(fmt::format(
    "Delete the offsets of consumer group \"{}\" on {}. The next pop with that "
    "name creates a new group, and by default an SDK worker then processes all "
    "stored messages again.",
    group, queue.empty() ? fmt::format("{}", fmt::join(queues, ", ")) : queue));
  auto path = client::path({"/api/v1/consumer-groups/", group});
  if (!queue.empty())
    path += client::path({"/queues/", queue});
  client::query target{path};
  if (ctx.args.has("metadata"))
    target.add("deleteMetadata",
               ctx.args.enabled("metadata") ? "true" : "false");
  auto response = ctx.remove(target);
  ctx.out.outcome(fmt::format("deleted \"{}\"", group), response.body);
  return 0;
}

template <bool Paused>
int set_paused(command_context& ctx) {
  auto response =
    ctx.post(client::path({"/api/v1/consumer-groups/", ctx.args.positional(0),
                           "/queues/", ctx.args.positional(1), "/pause"}),
             fmt::format(R"({{"paused":{}}})", Paused));
  ctx.out.outcome(fmt::format("{} \"{}\" on \"{}\"",
                              Paused ? "paused" : "resumed",
                              ctx.args.positional(0), ctx.args.positional(1)),
                  response.body);
  return 0;
}

} // namespace

std::vector<command> consumer_group_commands() {
  const flag to{"to", flag_type::time,
                "Target position: now, beginning, \"5m ago\" or a timestamp"};
  const flag dry_run{"dry-run", flag_type::none,
                     "Print how many messages would be redelivered or skipped"};
  return {
    {.name = "cg",
     .help = "Manage consumer groups",
     .aliases = "consumer-group consumer-groups groups"},
    {.name = "cg list",
     .help = "List consumer groups with their lag",
     .aliases = "ls",
     .run = &list_groups},
    {.name = "cg describe",
     .help = "Show the lag and state of each partition of a consumer group",
     .arguments = "<cg>",
     .aliases = "get show",
     .run = &describe_group},
    {.name = "cg lag",
     .help = "List the partitions with the highest lag",
     .flags = {{"min-seconds", flag_type::number,
                "Minimum lag in seconds (default 3600)"}},
     .run = &list_lagging_partitions},
    {.name = "cg seek",
     .help = "Reset a consumer group's offsets",
     .arguments = "<cg> <queue>",
     .flags = {to, dry_run},
     .run = &seek_group},
    {.name = "cg pause",
     .help = "Pause a consumer group; leased messages can still be acked",
     .arguments = "<cg> <queue>",
     .run = &set_paused<true>},
    {.name = "cg resume",
     .help = "Resume a paused consumer group",
     .arguments = "<cg> <queue>",
     .run = &set_paused<false>},
    {.name = "cg flow",
     .help =
       "Show, set or remove a consumer group's rate and concurrency limits",
     .arguments = "<cg> <queue>",
     .flags =
       {{"file", flag_type::file,
         "Replace the policy with this JSON or YAML file, or - for stdin", "",
         'f'},
        {"clear", flag_type::none, "Remove the policy"}},
     .run = &manage_flow,
     .details =
       "echo 'rate: {messages: 100}' | queenctl cg flow mail outgoing -f -\n"
       "A policy has concurrency, rate, keySeparator, perKey and keys.\n"
       "-f also accepts the JSON or YAML output of this command.\n"
       "The default group is __QUEUE_MODE__."},
    {.name = "cg delete",
     .help = "Delete a consumer group and its offsets",
     .arguments = "<cg>",
     .aliases = "rm",
     .flags = {{"queue", flag_type::queue,
                "Delete the group only from this queue"},
               {"metadata", flag_type::none,
                "Also delete the subscription's start position; "
                "--metadata=false keeps it"},
               {"yes", flag_type::none, "Skip the confirmation prompt"}},
     .run = &delete_group},
    {.name = "lag",
     .help = "List consumer groups by lag, highest first",
     .flags = {{"min-seconds", flag_type::number, "Minimum lag in seconds",
                "0"}},
     .run = &list_groups_by_lag},
    {.name = "replay",
     .help = "Rewind a consumer group to redeliver messages",
     .arguments = "[queue]",
     .flags =
       {{"cg", flag_type::group,
         "Consumer group; without a queue, all of its queues are rewound"},
        to,
        dry_run},
     .run = &replay_group,
     .details =
       "queenctl replay orders --cg billing --to \"2h ago\" --dry-run"},
  };
}

} // namespace queen::ctl
