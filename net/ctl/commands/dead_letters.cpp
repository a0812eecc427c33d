// The `dlq` commands: list, inspect, replay and delete dead letters.

#include "net/ctl/commands/dead_letter_batch.hpp"

#include <fmt/format.h>

#include <set>

namespace queen::ctl {

namespace {

constexpr int exit_nothing_to_do = static_cast<int>(exit_code::nothing_to_do);

int list_dead_letters(command_context& ctx) {
  auto target = dlq_query(ctx);
  target.add("limit", ctx.args.text("limit"))
    .add("offset", ctx.args.text("offset"));
  auto response = ctx.get(target);
  auto& rows = client::list_at(response.body, "messages");
  if (rows.Empty())
    return exit_nothing_to_do;
  ctx.out.list(rows,
               {{"ID", "id"},
                {"QUEUE", "queue"},
                {"PARTITION", "partition"},
                {"OFFSET", "offset", column::number},
                {"CG", "consumerGroup"},
                {"RETRIES", "retryCount", column::number},
                {"FAILED", "failedAt", column::time},
                {"ERROR", "errorMessage", column::prose},
                {"TRANSACTION", "transactionId", column::text, true},
                {"PAYLOAD", "payload", column::data, true}},
               response.text);
  auto total = client::number_at(response.body, "total");
  if (total > rows.Size() &&
      (ctx.out.is_table() || ctx.args.number("limit") > rows.Size()))
    ctx.out.note(
      fmt::format("showing {} of {:.0f} dead letters", rows.Size(), total));
  return 0;
}

/// Matches the dead letter's id or its message's transaction id.
bool matches_id(const dead_letter& record, const std::string& id) {
  return record.id == id || record.transaction_id == id;
}

int describe_dead_letter(command_context& ctx) {
  constexpr size_t search_max = 100000;
  for (auto& record : select_dead_letters(ctx, search_max).records) {
    if (!matches_id(record, ctx.args.positional(0)))
      continue;
    // The search omits payloads, so fetch this dead letter again.
    client::query target{"/api/v1/dlq"};
    target.add("queue", record.queue)
      .add("partition", record.partition)
      .add("consumerGroup", record.group)
      .add("from", record.failed_at)
      .add("to", record.failed_at)
      .add("limit", 1000);
    auto response = ctx.get(target);
    for (auto& row : client::list_at(response.body, "messages").GetArray())
      if (client::text_at(row, "id") == record.id) {
        ctx.out.object(row, {{"Id", "id"},
                             {"Message", "messageId"},
                             {"Transaction", "transactionId"},
                             {"Queue", "queue"},
                             {"Partition", "partition"},
                             {"Partition id", "partitionId"},
                             {"Offset", "offset"},
                             {"Consumer group", "consumerGroup"},
                             {"Retries", "retryCount"},
                             {"Failed", "failedAt", column::time},
                             {"Error", "errorMessage"},
                             {"Headers", "headers", column::data},
                             {"Payload", "payload", column::data}});
        if (client::text_at(row, "errorMessage") == "delivery limit")
          ctx.out.note(
            "its lease expired deliveryLimit times without an ack: the message "
            "crashes or hangs its consumer, or needs a longer lease");
        return 0;
      }
  }
  throw command_error{
    exit_code::usage_error,
    fmt::format("dead letter \"{}\" not found", ctx.args.positional(0))};
}

/// Describes which consumer groups receive the replayed messages. Other groups
/// may already have processed them, so they are named.
std::string describe_recipients(command_context& ctx,
                                const dead_letters_by_partition& partitions) {
  if (ctx.args.text("deliver-to") == "group")
    return "Each message is redelivered only to the group that failed it.";
  std::map<std::string, std::set<std::string>> failed_groups; // by queue
  for (auto& [name, partition] : partitions)
    for (auto& record : partition)
      failed_groups[record.queue].insert(record.group);
  std::set<std::string> others;
  auto groups = ctx.get_current("/api/v1/consumer-groups");
  for (auto& row : groups.body.GetArray()) {
    auto failed = failed_groups.find(client::text_at(row, "queueName"));
    auto group = client::text_at(row, "name");
    if (failed != failed_groups.end() && failed->second != std::set{group})
      others.insert(group);
  }
  if (others.empty())
    return "No other group reads these messages.";
  return fmt::format("These groups receive the messages again too: {}.",
                     fmt::join(others, ", "));
}

int report_no_dead_letters(command_context& ctx) {
  return ctx.nothing_to_do(
    fmt::format("no matching dead letters on {}", ctx.server_name()));
}

int confirm_and_replay(command_context& ctx, dead_letter_list found,
                       size_t parallel) {
  auto count = found.records.size();
  auto partitions = group_by_partition(std::move(found.records));
  if (partitions.empty())
    return report_no_dead_letters(ctx);
  if (ctx.args.enabled("dry-run")) {
    ctx.print_server_once();
    ctx.out.note(describe_recipients(ctx, partitions));
    print_dry_run(ctx, partitions, "replay");
    return 0;
  }
  auto summary = fmt::format(
    "Replay {} of {} dead letters by appending them to their {} partitions.",
    count, std::max<uint64_t>(found.total, count), partitions.size());
  summary += " " + describe_recipients(ctx, partitions);
  if (ctx.args.enabled("yes"))
    ctx.out.note(summary);
  ctx.confirm(summary);
  return replay_dead_letters(ctx, partitions, parallel);
}

/// Selects the oldest ones. The list route has no filter for them.
dead_letter_list select_without_error(command_context& ctx, size_t limit) {
  auto found = select_dead_letters(ctx, SIZE_MAX);
  auto& records = found.records;
  std::erase_if(records, [](auto& record) { return record.has_error; });
  found.total = records.size();
  if (records.size() > limit)
    records.erase(records.begin(),
                  records.end() - static_cast<ptrdiff_t>(limit));
  return found;
}

int redrive_dead_letters(command_context& ctx) {
  const auto limit = static_cast<size_t>(ctx.args.number("max"));
  return confirm_and_replay(ctx,
                            ctx.args.enabled("without-error")
                              ? select_without_error(ctx, limit)
                              : select_dead_letters(ctx, limit),
                            static_cast<size_t>(ctx.args.number("parallel")));
}

/// For the arguments <partitionId> <transactionId>.
dead_letter_list newest_dead_letter_of_message(command_context& ctx,
                                               size_t search_max) {
  for (auto& record :
       fetch_dead_letters(ctx, dlq_query(ctx), 0, search_max).records)
    if (record.partition_id == ctx.args.positional(0) &&
        record.transaction_id == ctx.args.positional(1))
      return {{record}, 1};
  return {};
}

int retry_dead_letters(command_context& ctx) {
  constexpr size_t default_limit = 100;
  if (ctx.args.positionals().empty())
    return confirm_and_replay(ctx,
                              select_dead_letters(ctx, ctx.args.has("limit")
                                                         ? SIZE_MAX
                                                         : default_limit),
                              1);
  constexpr size_t search_max = 100000;
  if (ctx.args.positionals().size() == 2) {
    // The route for one message has no filters or dry run, and reads no body.
    bool has_filter = false;
    for (const auto* name :
         {"queue", "cg", "partition", "signature", "from", "to"})
      has_filter = has_filter || ctx.args.has(name);
    if (has_filter || ctx.args.enabled("dry-run") ||
        ctx.args.text("deliver-to") == "all")
      return confirm_and_replay(
        ctx, newest_dead_letter_of_message(ctx, search_max), 1);
    ctx.print_server_once();
    auto response =
      ctx.post(client::path({"/api/v1/messages/", ctx.args.positional(0), "/",
                             ctx.args.positional(1), "/retry"}),
               "");
    ctx.out.outcome(client::text_at(response.body, "result"), response.body);
    return client::text_at(response.body, "result") == "moved"
             ? 0
             : static_cast<int>(exit_code::failure);
  }
  auto found = select_dead_letters(ctx, search_max);
  dead_letter_list matches;
  for (auto& record : found.records)
    if (matches_id(record, ctx.args.positional(0)))
      matches.records.push_back(record);
  return confirm_and_replay(ctx, std::move(matches), 1);
}

/// The broker deletes dead letters by queue and group, or by message. A
/// narrower selection must delete by message, which affects every group, so
/// fail if that would delete an unselected dead letter.
void reject_partial_selection(command_context& ctx,
                              const dead_letters_by_partition& partitions) {
  for (auto& [name, records] : partitions) {
    std::set<std::string> messages;
    std::set<std::string> selected;
    for (auto& record : records) {
      messages.insert(record.transaction_id);
      selected.insert(record.id);
    }
    client::query target{"/api/v1/dlq"};
    target.add("queue", records.front().queue)
      .add("partition", records.front().partition);
    for (auto& record : fetch_dead_letters(ctx, target, 0, SIZE_MAX).records)
      if (messages.count(record.transaction_id) > 0 &&
          selected.count(record.id) == 0)
        throw command_error{
          exit_code::usage_error,
          fmt::format("nothing was deleted: message \"{}\" is also "
                      "dead-lettered for group {}, and both would be deleted. "
                      "Select both, or filter by --queue and --cg only.",
                      record.transaction_id, record.group)};
  }
}

void delete_by_message(command_context& ctx,
                       const dead_letters_by_partition& partitions) {
  reject_partial_selection(ctx, partitions);
  size_t deleted = 0;
  for (auto& [name, records] : partitions)
    for (auto& record : records) {
      if (command_context::interrupted)
        throw command_error{
          exit_code::interrupted,
          fmt::format("interrupted after deleting {} dead letters", deleted)};
      auto response = ctx.server().call(
        {"DELETE", client::path({"/api/v1/messages/", record.partition_id, "/",
                                 record.transaction_id})});
      // 404: already deleted with another group's dead letter of this message.
      if (response.status != 404)
        ctx.check_response(response);
      ctx.out.progress(fmt::format("{} deleted  (Ctrl-C stops)", ++deleted));
    }
}

/// Deletes the matches that failed no later than the newest previewed one, and
/// returns their number.
size_t purge_until(command_context& ctx, const std::string& newest_failure) {
  auto bounded = dlq_query(ctx);
  const auto response = ctx.remove(bounded.add("to", newest_failure));
  return static_cast<size_t>(client::number_at(response.body, "deleted"));
}

int drain(command_context& ctx) {
  auto found = select_dead_letters(ctx, SIZE_MAX);
  if (found.records.empty())
    return report_no_dead_letters(ctx);
  auto count = found.records.size();
  const auto newest_failure = found.records.front().failed_at;
  auto partitions = group_by_partition(std::move(found.records));
  if (ctx.args.enabled("dry-run")) {
    ctx.print_server_once();
    print_dry_run(ctx, partitions, "delete");
    return 0;
  }
  ctx.confirm(
    fmt::format("Permanently delete {} dead letters in {} partitions.", count,
                partitions.size()));
  bool narrow = false;
  for (auto flag : {"partition", "from", "to", "limit", "offset"})
    narrow = narrow || ctx.args.has(flag);
  if (narrow || !ctx.args.has("queue"))
    delete_by_message(ctx, partitions);
  else
    count = purge_until(ctx, newest_failure);
  json summary{rapidjson::kObjectType};
  client::set(summary, "deleted", json_value{static_cast<uint64_t>(count)},
              summary.GetAllocator());
  ctx.out.outcome(fmt::format("deleted={}", count), summary);
  return 0;
}

int list_error_kinds(command_context& ctx) {
  client::query target{"/api/v1/analytics/dlq-signatures"};
  auto queue = ctx.args.text("queue");
  auto response = ctx.get(target.add("queue", queue.empty() ? "*" : queue)
                            .add("limit", ctx.args.text("limit")));
  auto& rows = client::list_at(response.body, "signatures");
  if (rows.Empty())
    return exit_nothing_to_do;
  ctx.out.list(rows,
               {{"LETTERS", "n", column::number},
                {"QUEUE", "queue"},
                {"CG", "group"},
                {"NEWEST", "newest", column::time},
                {"ERROR", "text", column::prose}},
               response.text);
  return 0;
}

} // namespace

std::vector<command> dead_letter_commands() {
  const std::vector<flag> selection_flags{
    {"queue", flag_type::queue, "Filter by queue"},
    {"cg", flag_type::group,
     "Filter by the consumer group that failed the message"},
    {"partition", flag_type::text, "Filter by partition"},
    {"from", flag_type::time, "Only messages that failed since this time"},
    {"to", flag_type::time, "Only messages that failed until this time"},
    {"signature", flag_type::text, "Filter by error signature; see dlq kinds"},
    {"limit", flag_type::number, "Maximum number of results"},
    {"offset", flag_type::number, "Skip the newest N results", "0"},
    {"dry-run", flag_type::none,
     "Print the selected dead letters without changing them"}};
  auto with_selection = [&](std::vector<flag> flags) {
    flags.insert(flags.end(), selection_flags.begin(), selection_flags.end());
    return flags;
  };
  const flag yes{"yes", flag_type::none, "Skip the confirmation prompt"};
  const flag deliver_to{
    "deliver-to",
    flag_type::text,
    "Redeliver only to the group that failed, or to all groups of the queue",
    "group",
    0,
    "",
    "all group"};
  return {
    {.name = "dlq", .help = "Inspect, replay and delete dead letters"},
    {.name = "dlq list",
     .help = "List dead letters, newest first",
     .aliases = "ls",
     .flags = selection_flags,
     .run = &list_dead_letters},
    {.name = "dlq kinds",
     .help = "Group dead letters by kind of error",
     .flags = {{"queue", flag_type::queue, "Filter by queue"},
               {"limit", flag_type::number,
                "Number of most recent dead letters to analyze"}},
     .run = &list_error_kinds},
    {.name = "dlq describe",
     .help = "Show a dead letter with its payload",
     .arguments = "<id>",
     .aliases = "get",
     .flags = selection_flags,
     .run = &describe_dead_letter},
    {.name = "dlq retry",
     .help = "Replay one dead letter, or up to 100 that match the filters",
     .arguments = "[id] [transactionId]",
     .aliases = "requeue replay",
     .flags = with_selection({yes, deliver_to}),
     .run = &retry_dead_letters,
     .details =
       "Two arguments identify a message by partition id and transaction id."},
    {.name = "dlq redrive",
     .help =
       "Replay dead letters in bulk, preserving order within each partition",
     .flags =
       with_selection({yes,
                       deliver_to,
                       {"without-error", flag_type::none,
                        "Only dead letters that have no error text"},
                       {"max", flag_type::number,
                        "Maximum number of dead letters to replay", "10000"},
                       {"parallel", flag_type::number,
                        "Number of partitions to replay concurrently", "4"}}),
     .run = &redrive_dead_letters,
     .details = "queenctl dlq redrive --queue payments --cg billing --dry-run"},
    {.name = "dlq drain",
     .help = "Permanently delete dead letters",
     .flags = with_selection({yes}),
     .run = &drain},
  };
}

} // namespace queen::ctl
