// The `status` and `analytics` commands.

#include "net/ctl/commands/seek.hpp"

#include <fmt/format.h>

#include <cmath>

namespace queen::ctl {

namespace {

const columns message_count_columns{{"Messages", "messages.total"},
                                    {"Pending", "messages.pending"},
                                    {"Processing", "messages.processing"},
                                    {"Completed", "messages.completed"},
                                    {"Dead letters", "messages.deadLetter"}};

int show_queue(command_context& ctx, const std::string& queue,
               bool partitions) {
  client::query target{client::path({"/api/v1/status/queues/", queue})};
  auto response =
    ctx.get(target.add("includePartitions", partitions ? "true" : "false"));
  ctx.out.object(response.body,
                 {{"Queue", "queue.name"},
                  {"Partitions", "totals.partitions"},
                  {"Consumed", "totals.consumed"},
                  {"Messages", "totals.messages.total"},
                  {"Pending", "totals.messages.pending"},
                  {"Processing", "totals.messages.processing"},
                  {"Completed", "totals.messages.completed"},
                  {"Dead letters", "totals.messages.deadLetter"}},
                 response.text);
  auto& rows = client::list_at(response.body, "partitions");
  if (ctx.out.is_table() && partitions && !rows.Empty()) {
    ctx.out.line("");
    ctx.out.list(rows, {{"PARTITION", "name"},
                        {"PENDING", "messages.pending", column::number},
                        {"PROCESSING", "messages.processing", column::number},
                        {"COMPLETED", "messages.completed", column::number},
                        {"KEPT", "retainedBytes", column::bytes},
                        {"LAST ACTIVITY", "lastActivity", column::time}});
    if (client::flag_at(response.body, "partitionsTruncated"))
      ctx.out.note("more partitions available: use queenctl partition list");
  }
  return 0;
}

int show_status(command_context& ctx) {
  if (!ctx.args.positional(0).empty())
    return show_queue(ctx, ctx.args.positional(0),
                      ctx.args.enabled("partitions"));
  client::query target{"/api/v1/status"};
  auto response = ctx.get(target.add("namespace", ctx.args.text("namespace"))
                            .add("task", ctx.args.text("task")));
  columns layout{{"Queues", "queues"}};
  layout.insert(layout.end(), message_count_columns.begin(),
                message_count_columns.end());
  layout.push_back({"Leases", "leases.active"});
  layout.push_back({"Failed acks", "errors.ackFailed"});
  ctx.out.object(response.body, layout, response.text);
  return 0;
}

/// Builds the query from the time range and the optional queue argument.
client::query analytics_query(command_context& ctx, std::string_view route) {
  client::query target{fmt::format("/api/v1/analytics/{}", route)};
  return target.add("queue", ctx.args.positional(0))
    .add("from", ctx.iso_time_flag("from"))
    .add("to", ctx.iso_time_flag("to"));
}

/// Prints the array `list_field` of the response, or the response itself if
/// `list_field` is empty.
int show_series(command_context& ctx, std::string_view route,
                std::string_view list_field, const columns& layout) {
  auto response = ctx.get(analytics_query(ctx, route));
  if (!ctx.out.is_table())
    ctx.out.object(response.body, {}, response.text);
  else
    ctx.out.list(list_field.empty()
                   ? response.body
                   : client::list_at(response.body, list_field),
                 layout);
  for (auto& node : client::list_at(response.body, "nodesMissing").GetArray())
    ctx.out.warn(fmt::format("results are incomplete: node {} did not respond",
                             client::text_of(node)));
  return 0;
}

int show_overview(command_context& ctx) {
  if (ctx.args.has("from") || ctx.args.has("to"))
    throw command_error{
      exit_code::usage_error,
      "the overview shows the present; remove --from and --to"};
  auto response = ctx.get("/api/v1/resources/overview");
  columns layout{{"Queues", "queues"},
                 {"Partitions", "partitions"},
                 {"Namespaces", "namespaces"},
                 {"Tasks", "tasks"}};
  layout.insert(layout.end(), message_count_columns.begin(),
                message_count_columns.end());
  layout.push_back({"In/s", "throughput.ingestedPerSecond"});
  layout.push_back({"Out/s", "throughput.processedPerSecond"});
  layout.push_back({"Oldest", "lag.seconds", column::seconds});
  ctx.out.object(response.body, layout, response.text);
  return 0;
}

int show_queue_lag(command_context& ctx) {
  return show_series(ctx, "queue-lag", "",
                     {{"TIME", "bucketTime", column::time},
                      {"QUEUE", "queueName"},
                      {"POPS", "popCount", column::number},
                      {"AVG MS", "avgLagMs", column::number},
                      {"MAX MS", "maxLagMs", column::number}});
}

int show_queue_ops(command_context& ctx) {
  return show_series(ctx, "queue-ops", "series",
                     {{"TIME", "bucket", column::time},
                      {"QUEUE", "queueName"},
                      {"PUSHED/S", "pushPerSecond", column::number},
                      {"POPPED/S", "popPerSecond", column::number},
                      {"ACKED/S", "ackPerSecond", column::number},
                      {"FAILED", "ackFailed", column::number},
                      {"AVG LAG MS", "avgLagMs", column::number},
                      {"MAX LAG MS", "maxLagMs", column::number},
                      {"EMPTY/S", "emptyPerSecond", column::number, true},
                      {"WAITING", "parkedCount", column::number, true}});
}

int show_parked_pops(command_context& ctx) {
  return show_series(ctx, "queue-parked-replicas", "series",
                     {{"TIME", "bucket", column::time},
                      {"QUEUE", "queueName"},
                      {"NODE", "hostname"},
                      {"WAITING", "parkedCount", column::number}});
}

int show_retention(command_context& ctx) {
  return show_series(ctx, "retention", "series",
                     {{"TIME", "bucket", column::time},
                      {"RETENTION", "retentionMsgs", column::number},
                      {"COMPLETED", "completedRetentionMsgs", column::number},
                      {"EVICTED", "evictionMsgs", column::number},
                      {"TOTAL", "totalMsgs", column::number}});
}

int show_worker_metrics(command_context& ctx) {
  return show_series(ctx, "worker-metrics", "timeSeries",
                     {{"TIME", "timestamp", column::time},
                      {"PUSHED/S", "pushPerSecond", column::number},
                      {"POPPED/S", "popPerSecond", column::number},
                      {"ACKED/S", "ackPerSecond", column::number},
                      {"DEAD", "dlqCount", column::number},
                      {"AVG LAG MS", "avgLagMs", column::number},
                      {"MAX LAG MS", "maxLagMs", column::number}});
}

/// The table shows each node's latest sample; JSON output has the full series.
int show_system_metrics(command_context& ctx) {
  auto response = ctx.get(analytics_query(ctx, "system-metrics"));
  if (!ctx.out.is_table()) {
    ctx.out.object(response.body, {}, response.text);
    return 0;
  }
  json rows{rapidjson::kArrayType};
  auto& allocator = rows.GetAllocator();
  for (auto& node : client::list_at(response.body, "replicas").GetArray()) {
    auto& series = client::list_at(node, "timeSeries");
    auto row = client::copy(series.Empty() ? node : series[series.Size() - 1],
                            allocator);
    client::set(row, "hostname", client::text_at(node, "hostname"), allocator);
    auto cpu = client::number_at(row, "metrics.cpu.user_us.avg") +
               client::number_at(row, "metrics.cpu.system_us.avg");
    client::set(row, "cpu", json_value{std::round(cpu) / 100}, allocator);
    rows.PushBack(row, allocator);
  }
  ctx.out.list(rows,
               {{"NODE", "hostname"},
                {"TIME", "timestamp", column::time},
                {"CPU %", "cpu", column::number},
                {"MEMORY", "metrics.memory.rss_bytes.last", column::bytes},
                {"DISK USED", "metrics.disk.used_bytes.last", column::bytes},
                {"DISK", "metrics.disk.total_bytes.last", column::bytes}});
  return 0;
}

} // namespace

int queue_stats(command_context& ctx) {
  if (!ctx.args.positional(0).empty())
    return show_queue(ctx, ctx.args.positional(0), false);
  constexpr int queues_max = 1000;
  client::query target{"/api/v1/status/queues"};
  auto response = ctx.get(target.add("namespace", ctx.args.text("namespace"))
                            .add("task", ctx.args.text("task"))
                            .add("limit", queues_max));
  const auto& queues = client::list_at(response.body, "queues");
  if (queues.IsArray() && queues.Size() == queues_max)
    ctx.out.note(fmt::format("at most {} queues are listed; select the others "
                             "with --namespace or --task",
                             queues_max));
  ctx.out.list(queues,
               {{"NAME", "name"},
                {"PARTITIONS", "partitions", column::number},
                {"PENDING", "pending", column::number},
                {"PROCESSING", "processing", column::number},
                {"COMPLETED", "completed", column::number},
                {"DEAD", "deadLetter", column::number}},
               response.text);
  return 0;
}

std::vector<command> analytics_commands() {
  const std::vector<flag> time_range{
    {"from", flag_type::time, "Start of the time range (default 1h ago)"},
    {"to", flag_type::time, "End of the time range (default now)"}};
  return {
    {.name = "status",
     .help = "Show message counts for all queues or one queue",
     .arguments = "[queue]",
     .flags = {{"namespace", flag_type::text, "Filter by namespace"},
               {"task", flag_type::text, "Filter by task label"},
               {"partitions", flag_type::none,
                "Also list the queue's partitions"}},
     .run = &show_status,
     .any_level = true},
    {.name = "analytics", .help = "Show metrics over time", .aliases = "a an"},
    {.name = "analytics overview",
     .help = "Show resource counts and throughput",
     .flags = {{"from", flag_type::time, "Ignored"},
               {"to", flag_type::time, "Ignored"}},
     .run = &show_overview},
    {.name = "analytics queue-lag",
     .help = "Show the time from push to pop",
     .arguments = "[queue]",
     .flags = time_range,
     .run = &show_queue_lag},
    {.name = "analytics queue-ops",
     .help = "Show push, pop and ack rates",
     .arguments = "[queue]",
     .flags = time_range,
     .run = &show_queue_ops},
    {.name = "analytics queue-parked",
     .help = "Show the number of waiting long polls",
     .arguments = "[queue]",
     .flags = time_range,
     .run = &show_parked_pops},
    {.name = "analytics retention",
     .help = "Show messages deleted by retention",
     .arguments = "[queue]",
     .flags = time_range,
     .run = &show_retention},
    {.name = "analytics system",
     .help = "Show CPU, memory and disk usage per node",
     .flags = time_range,
     .run = &show_system_metrics},
    {.name = "analytics worker",
     .help = "Show cluster-wide throughput and lag",
     .flags = time_range,
     .run = &show_worker_metrics},
  };
}

} // namespace queen::ctl
