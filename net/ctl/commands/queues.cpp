// Commands for queues, partitions, namespaces and tasks.

#include "net/ctl/commands/seek.hpp"
#include "net/ctl/terminal_text.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::ctl {

namespace {

const columns queue_columns{
  {"NAME", "name"},
  {"NAMESPACE", "namespace"},
  {"TASK", "task"},
  {"PARTITIONS", "partitions", column::number},
  {"PENDING", "messages.pending", column::number},
  {"PROCESSING", "messages.processing", column::number},
  {"DEAD", "messages.deadLetter", column::number},
  {"COMPLETED", "messages.completed", column::number, true},
  {"TOTAL", "messages.total", column::number, true},
  {"BYTES", "retainedBytes", column::bytes, true},
  {"STORED", "storedBytes", column::bytes, true},
  {"CREATED", "createdAt", column::time, true}};

std::string queue_path(const std::string& queue) {
  return client::path({"/api/v1/resources/queues/", queue});
}

int list_queues(command_context& ctx) {
  auto response = ctx.get("/api/v1/resources/queues");
  auto namespace_filter = ctx.args.text("namespace");
  auto task = ctx.args.text("task");
  auto skip = ctx.args.number("offset");
  auto remaining = ctx.args.has("limit") ? ctx.args.number("limit") : INT64_MAX;
  json rows{rapidjson::kArrayType};
  for (auto& queue : client::list_at(response.body, "queues").GetArray()) {
    if ((!namespace_filter.empty() &&
         client::text_at(queue, "namespace") != namespace_filter) ||
        (!task.empty() && client::text_at(queue, "task") != task) || skip-- > 0)
      continue;
    if (remaining-- <= 0)
      break;
    rows.PushBack(client::copy(queue, rows.GetAllocator()),
                  rows.GetAllocator());
  }
  ctx.out.list(rows, queue_columns, response.text);
  return 0;
}

int describe_queue(command_context& ctx) {
  auto response = ctx.get(queue_path(ctx.args.positional(0)));
  ctx.out.object(response.body,
                 {{"Name", "name"},
                  {"Namespace", "namespace"},
                  {"Task", "task"},
                  {"Created", "createdAt", column::time},
                  {"Partitions", "partitionCount", column::number},
                  {"Pending", "totals.pending", column::number},
                  {"Processing", "totals.processing", column::number},
                  {"Completed", "totals.completed", column::number},
                  {"Dead letters", "totals.deadLetter", column::number},
                  {"Kept", "retainedBytes", column::bytes},
                  {"Stored", "storedBytes", column::bytes}},
                 response.text);
  auto options = client::find(response.body, "options");
  if (!ctx.out.is_table() || !options || !options->IsObject())
    return 0;
  json rows{rapidjson::kArrayType};
  auto& allocator = rows.GetAllocator();
  for (auto& option : options->GetObject()) {
    json_value row{rapidjson::kObjectType};
    client::set(row, "option", client::text_of(option.name), allocator);
    client::set(row, "value", client::copy(option.value, allocator), allocator);
    rows.PushBack(row, allocator);
  }
  ctx.out.line("");
  ctx.out.list(rows, {{"OPTION", "option"}, {"VALUE", "value"}});
  return 0;
}

int show_depth(command_context& ctx) {
  client::query target{queue_path(ctx.args.positional(0)) + "/depth"};
  auto response = ctx.get(target.add("group", ctx.args.text("group")));
  ctx.out.object(response.body,
                 {{"Queue", "queue"},
                  {"Group", "group"},
                  {"Pending", "pending", column::number},
                  {"Processing", "processing", column::number},
                  {"Ready", "ready", column::number},
                  {"Partitions pending", "partitionsPending", column::number},
                  {"Partitions ready", "partitionsReady", column::number},
                  {"Unread", "unread", column::number},
                  {"Conflation", "conflation"}},
                 response.text);
  return 0;
}

int delete_queue(command_context& ctx) {
  auto queue = ctx.args.positional(0);
  auto lookup = ctx.server().call({"GET", queue_path(queue)});
  if (lookup.status == 404)
    return ctx.nothing_to_do(
      fmt::format("queue \"{}\" not found on {}", queue, ctx.server_name()));
  auto description = ctx.check_response(lookup);
  auto count = [&](const char* field) {
    return client::text_at(description.body, field);
  };
  auto summary =
    fmt::format("Delete queue \"{}\" with {} in {}, {} and its timers. "
                "Its consumer groups stay subscribed.",
                queue, pluralize(count("totals.total"), "message"),
                pluralize(count("partitionCount"), "partition"),
                pluralize(count("totals.deadLetter"), "dead letter"));
  if (ctx.args.enabled("dry-run")) {
    ctx.print_server_once();
    ctx.out.line("[dry-run] " + summary);
    return 0;
  }
  ctx.confirm(summary);
  auto response = ctx.remove(queue_path(queue));
  ctx.out.outcome(fmt::format("deleted \"{}\"", queue), response.body);
  return 0;
}

int configure_queue(command_context& ctx) {
  json options{rapidjson::kObjectType};
  auto& allocator = options.GetAllocator();
  auto put = [&](std::string_view name, json_value value) {
    client::set(options, name, std::move(value), allocator);
  };
  for (auto name : {"namespace", "task"})
    if (ctx.args.has(name))
      client::set(options, name, ctx.args.text(name), allocator);
  for (auto [flag, option] : {std::pair{"retry-limit", "retryLimit"},
                              {"delivery-limit", "deliveryLimit"}})
    if (ctx.args.has(flag))
      put(option, json_value{ctx.args.number(flag)});
  for (auto [flag, option] :
       {std::pair{"lease-time", "leaseTime"},
        {"delayed-processing", "delayedProcessing"},
        {"window-buffer", "windowBuffer"},
        {"dedup-window", "dedupWindowSeconds"},
        {"idle-partition-time", "idlePartitionSeconds"},
        {"retention", "retentionSeconds"},
        {"completed-retention", "completedRetentionSeconds"}})
    if (ctx.args.has(flag))
      put(option, json_value{ctx.args.whole_seconds(flag)});
  for (auto [flag, option] : {std::pair{"retry-delay", "retryDelay"},
                              {"retry-delay-max", "retryDelayMax"}})
    if (ctx.args.has(flag))
      put(option, json_value{int64_t{ctx.args.duration(flag).count()}});
  for (auto [flag, option] : {std::pair{"retry-backoff", "retryBackoff"},
                              {"retry-jitter", "retryJitter"}})
    if (ctx.args.has(flag))
      put(option, json_value{ctx.args.decimal(flag)});
  if (ctx.args.has("max-stored-bytes"))
    put("maxStoredBytes", json_value{ctx.args.size_bytes("max-stored-bytes")});
  if (ctx.args.has("unordered"))
    put("unordered", json_value{ctx.args.enabled("unordered")});
  if (ctx.args.has("retention-enabled"))
    put("retentionEnabled", json_value{ctx.args.enabled("retention-enabled")});
  if (ctx.args.has("encrypt"))
    put("encryptionEnabled", json_value{ctx.args.enabled("encrypt")});
  if (ctx.args.has("dlq"))
    for (auto option : {"deadLetterQueue", "dlqAfterMaxRetries"})
      put(option, json_value{ctx.args.enabled("dlq")});
  json body{rapidjson::kObjectType, &allocator};
  client::set(body, "queue", ctx.args.positional(0), allocator);
  client::set(body, "options", std::move(options), allocator);
  auto response = ctx.post("/api/v1/configure", body);
  ctx.out.outcome(fmt::format("configured \"{}\"", ctx.args.positional(0)),
                  response.body);
  return 0;
}

// -- partitions ---------------------------------------------------------------

int list_partitions(command_context& ctx) {
  client::query target{"/api/v1/resources/partitions"};
  target.add("queue", ctx.args.positional(0))
    .add("limit", ctx.args.text("limit"));
  auto response = ctx.get(target);
  ctx.out.list(client::list_at(response.body, "partitions"),
               {{"PARTITION", "partition"},
                {"ID", "id"},
                {"PENDING", "pending", column::number},
                {"PROCESSING", "processing", column::number},
                {"LAG", "lagSeconds", column::seconds}},
               response.text);
  return 0;
}

/// The queue description lists a limited number of partitions, so fall back to
/// a paginated search.
json_value find_partition(command_context& ctx, const std::string& queue,
                          const std::string& name,
                          json::AllocatorType& allocator) {
  auto description = ctx.get(queue_path(queue));
  for (auto& partition :
       client::list_at(description.body, "partitions").GetArray())
    if (client::text_at(partition, "name") == name)
      return client::copy(partition, allocator);
  std::string after;
  do {
    client::query target{"/api/v1/resources/partitions"};
    target.add("queue", queue)
      .add("q", name)
      .add("limit", 1000)
      .add("after", after);
    auto page = ctx.get(target);
    for (auto& partition : client::list_at(page.body, "partitions").GetArray())
      if (client::text_at(partition, "partition") == name)
        return client::copy(partition, allocator);
    after = client::text_at(page.body, "nextAfter");
  } while (!after.empty());
  throw command_error{
    exit_code::usage_error,
    fmt::format("queue \"{}\" has no partition \"{}\"", queue, name)};
}

/// Adds the attempts and the last error of the group's next message to `row`.
void add_attempts(command_context& ctx, const std::string& group,
                  json_value& row, json::AllocatorType& allocator) {
  const auto queue = ctx.args.positional(0), name = ctx.args.positional(1);
  client::query target{client::path({"/api/v1/consumer-groups/", group})};
  const auto detail = ctx.get(target.add("partition", name));
  for (auto& member : detail.body.GetObject()) {
    if (client::text_of(member.name) != queue)
      continue;
    for (auto& position :
         client::list_at(member.value, "partitions").GetArray()) {
      for (auto field : {"attempts", "retryCount", "lastError", "worker"})
        if (auto value = client::find(position, field))
          client::set(row, field, client::copy(*value, allocator), allocator);
    }
  }
}

int describe_partition(command_context& ctx) {
  auto queue = ctx.args.positional(0);
  auto name = ctx.args.positional(1);
  json description{rapidjson::kObjectType};
  auto& allocator = description.GetAllocator();
  static_cast<json_value&>(description) =
    find_partition(ctx, queue, name, allocator);
  json_value groups{rapidjson::kArrayType};
  auto subscriptions = ctx.get("/api/v1/consumer-groups");
  for (auto& subscription : subscriptions.body.GetArray()) {
    if (client::text_at(subscription, "queueName") != queue)
      continue;
    client::query target{
      client::path({"/api/v1/pop/queue/", queue, "/partition/", name})};
    auto group = client::text_at(subscription, "name");
    auto explanation =
      ctx.get(target.add("consumerGroup", group).add("explain", "true"));
    json_value row{rapidjson::kObjectType};
    client::set(row, "group", group, allocator);
    auto& found = client::list_at(explanation.body, "partitions");
    if (found.Empty())
      client::set(row, "state", "up to date", allocator);
    else
      for (auto field : {"pending", "state", "until", "leaseId"})
        if (auto value = client::find(found[0], field))
          client::set(row, field, client::copy(*value, allocator), allocator);
    if (!found.Empty())
      add_attempts(ctx, group, row, allocator);
    groups.PushBack(row, allocator);
  }
  client::set(description, "groups", std::move(groups), allocator);
  ctx.out.object(description,
                 {{"Partition", "partition"},
                  {"Id", "id"},
                  {"First offset", "offsets.start", column::number},
                  {"Next offset", "offsets.next", column::number},
                  {"Pending", "pending", column::number},
                  {"Processing", "processing", column::number},
                  {"Completed", "completed", column::number},
                  {"Oldest message", "oldestMessage", column::time},
                  {"Newest message", "newestMessage", column::time}});
  auto& rows = client::list_at(description, "groups");
  if (ctx.out.is_table() && !rows.Empty()) {
    ctx.out.line("");
    ctx.out.list(rows, {{"CG", "group"},
                        {"STATE", "state", column::state},
                        {"PENDING", "pending", column::number},
                        {"UNTIL", "until", column::time},
                        {"LEASE", "leaseId", column::text, true},
                        {"WORKER", "worker", column::text, true},
                        {"ATTEMPTS", "attempts", column::number},
                        {"RETRIES", "retryCount", column::number},
                        {"LAST ERROR", "lastError", column::prose}});
  }
  return 0;
}

int seek_partition(command_context& ctx) {
  if (ctx.args.positional(1).empty()) // it would select the whole queue
    throw command_error{exit_code::usage_error,
                        "the partition name must not be empty"};
  return seek(
    ctx, {ctx.args.text("cg"), ctx.args.positional(0), ctx.args.positional(1)},
    "to");
}

// -- labels -------------------------------------------------------------------

template <const char* const& Label>
int list_labels(command_context& ctx) {
  std::string label = Label;
  auto response = ctx.get("/api/v1/resources/" + label + "s");
  ctx.out.list(client::list_at(response.body, label + "s"),
               {{label == "task" ? "TASK" : "NAMESPACE", label},
                {"QUEUES", "queues", column::number},
                {"PARTITIONS", "partitions", column::number},
                {"MESSAGES", "messages.total", column::number},
                {"PENDING", "messages.pending", column::number}},
               response.text);
  return 0;
}
constexpr const char* namespace_label = "namespace";
constexpr const char* task_label = "task";

} // namespace

std::vector<command> queue_commands() {
  const flag yes{"yes", flag_type::none, "Skip the confirmation prompt"};
  const flag namespace_filter{"namespace", flag_type::text,
                              "Filter by namespace"};
  const flag task{"task", flag_type::text, "Filter by task label"};
  return {
    {.name = "queue", .help = "Manage queues", .aliases = "queues q"},
    {.name = "queue list",
     .help = "List queues with their message counts",
     .aliases = "ls",
     .flags = {namespace_filter,
               task,
               {"limit", flag_type::number, "Maximum number of results"},
               {"offset", flag_type::number, "Skip the first N results", "0"}},
     .run = &list_queues},
    {.name = "queue describe",
     .help = "Show a queue and its options",
     .arguments = "<queue>",
     .aliases = "get show",
     .run = &describe_queue},
    {.name = "queue depth",
     .help = "Show a queue's backlog, for example for autoscaling",
     .arguments = "<queue>",
     .flags = {{"group", flag_type::group,
                "Show the backlog of this consumer group", "", 0, "cg"}},
     .run = &show_depth},
    {.name = "queue stats",
     .help = "Show queue statistics",
     .arguments = "[queue]",
     .flags = {namespace_filter, task},
     .run = &queue_stats},
    {.name = "queue configure",
     .help =
       "Create a queue or update its options; omitted options are unchanged",
     .arguments = "<queue>",
     .aliases = "create",
     .flags =
       {{"namespace", flag_type::text, "Namespace label"},
        {"task", flag_type::text, "Task label"},
        {"unordered", flag_type::none,
         "Give every message its own partition, for jobs that need no order"},
        {"lease-time", flag_type::duration,
         "Lease duration of popped messages"},
        {"retry-limit", flag_type::number,
         "Number of retries before a failed message is dead-lettered"},
        {"retry-delay", flag_type::duration,
         "Delay before a failed message is redelivered"},
        {"retry-backoff", flag_type::decimal,
         "Factor between successive retry delays, from 1 to 10"},
        {"retry-delay-max", flag_type::duration, "Maximum retry delay"},
        {"retry-jitter", flag_type::decimal,
         "Share of a retry delay that may be taken off at random, from 0 to 1"},
        {"delivery-limit", flag_type::number,
         "Number of lease expirations before a message is dead-lettered; 0 "
         "means no limit"},
        {"delayed-processing", flag_type::duration,
         "Delay between push and delivery"},
        {"window-buffer", flag_type::duration,
         "Hold new messages for this long so that they are delivered together"},
        {"dedup-window", flag_type::duration,
         "How long transaction ids are remembered for deduplication"},
        {"retention", flag_type::duration,
         "Delete messages older than this, whether or not they were consumed"},
        {"completed-retention", flag_type::duration,
         "Delete messages older than this once every group has consumed them"},
        {"retention-enabled", flag_type::none,
         "Turn both retention times on or off; a new time turns them on"},
        {"idle-partition-time", flag_type::duration,
         "Remove empty partitions after this time, at least 60s; 0 means "
         "never"},
        {"max-stored-bytes", flag_type::size,
         "Reject pushes at this size, such as 10MiB or 2GB; 0 means no limit"},
        {"encrypt", flag_type::none, "Encrypt payloads at rest"},
        {"dlq", flag_type::none,
         "Keep messages that exhaust their retries in the dead-letter queue"}},
     .run = &configure_queue,
     .details =
       "queenctl queue configure orders --lease-time 30s --dlq\n"
       "queenctl queue create emails --unordered --max-stored-bytes 1GiB\n"
       "Durations without a unit are seconds."},
    {.name = "queue purge",
     .help = "Skip all waiting messages of a queue, for every consumer group",
     .arguments = "<queue>",
     .flags = {yes,
               {"dry-run", flag_type::none, "Print what would be skipped"}},
     .run = &purge_queue,
     .details = "The messages stay stored until retention removes them, so a "
                "seek can undo a purge. Dead letters and timers are kept."},
    {.name = "queue delete",
     .help = "Delete a queue and all of its data",
     .arguments = "<queue>",
     .aliases = "rm",
     .flags = {yes,
               {"dry-run", flag_type::none, "Print what would be deleted"}},
     .run = &delete_queue},
    {.name = "partition",
     .help = "Inspect and seek partitions",
     .aliases = "partitions p"},
    {.name = "partition list",
     .help = "List partitions, largest backlog first",
     .arguments = "<queue>",
     .aliases = "ls",
     .flags = {{"limit", flag_type::number, "Maximum number of results",
                "100"}},
     .run = &list_partitions},
    {.name = "partition describe",
     .help = "Show a partition and its state for each consumer group",
     .arguments = "<queue> <partition>",
     .aliases = "get show",
     .run = &describe_partition},
    {.name = "partition seek",
     .help = "Reset a consumer group's offset in one partition",
     .arguments = "<queue> <partition>",
     .flags = {{"cg", flag_type::group,
                "Consumer group; without it the default group is used"},
               {"to", flag_type::time,
                "Target position: end, beginning, \"5m ago\" or a timestamp",
                "end"},
               {"dry-run", flag_type::none,
                "Print how many messages would be redelivered or skipped"}},
     .run = &seek_partition},
    {.name = "namespace",
     .help = "Inspect the namespace labels of queues",
     .aliases = "ns"},
    {.name = "namespace list",
     .help = "List namespaces",
     .aliases = "ls",
     .run = &list_labels<namespace_label>},
    {.name = "task", .help = "Inspect the task labels of queues"},
    {.name = "task list",
     .help = "List tasks",
     .aliases = "ls",
     .run = &list_labels<task_label>},
  };
}

} // namespace queen::ctl
