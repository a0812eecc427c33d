// Commands that produce and consume messages: push, pop, tail, ack, tx, lease.

#include "net/ctl/commands/pop_request.hpp"
#include "net/ctl/commands/push.hpp"
#include "net/ctl/commands/tail.hpp"
#include "net/ctl/terminal_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace queen::ctl {

namespace {

constexpr int exit_success = 0;
constexpr int exit_no_messages = static_cast<int>(exit_code::nothing_to_do);
constexpr int exit_failure = static_cast<int>(exit_code::failure);

// -- pop ----------------------------------------------------------------------

constexpr int64_t pop_batch_max = 25'000; // the broker's limit

int pop(command_context& ctx) {
  pop_options options;
  options.queue = ctx.args.positional(0);
  options.partition = ctx.args.text("partition");
  options.namespace_label = ctx.args.text("namespace");
  options.task = ctx.args.text("task");
  if (options.queue.empty() && options.namespace_label.empty() &&
      options.task.empty())
    throw command_error{exit_code::usage_error,
                        "specify a queue, --namespace or --task"};
  if (options.queue.empty() && !options.partition.empty())
    throw command_error{exit_code::usage_error, "--partition requires a queue"};
  options.group = ctx.args.text("cg");
  options.max_partitions = ctx.args.number("max-partitions");
  options.auto_ack = ctx.args.enabled("commit-on-delivery");
  options.conflation = ctx.args.enabled("conflation");
  options.start_mode = ctx.args.text("from-mode");
  options.start_from = start_time(ctx, "since");
  auto remaining = std::max<int64_t>(1, ctx.args.number("limit"));
  auto batch_size = ctx.args.has("batch")
                      ? std::max<int64_t>(1, ctx.args.number("batch"))
                      : std::min(remaining, pop_batch_max);
  auto deadline =
    client::clock::now() +
    (ctx.args.enabled("wait") ? ctx.args.duration("timeout") : milliseconds{0});
  bool received_any = false;
  for (;;) {
    options.batch = std::min(remaining, batch_size);
    // Wait only for the first message.
    auto wait = received_any
                  ? milliseconds{0}
                  : std::max(std::chrono::duration_cast<milliseconds>(
                               deadline - client::clock::now()),
                             milliseconds{0});
    auto batch = pop_batch(ctx, options, wait, ctx.server());
    for (auto& line : batch.lines)
      ctx.out.json_line(line);
    remaining -= static_cast<int64_t>(batch.lines.size());
    received_any = received_any || !batch.lines.empty();
    if (batch.lines.empty() ? received_any || wait.count() == 0
                            : remaining <= 0 || !ctx.args.has("batch")) {
      if (!received_any && ctx.out.is_interactive())
        ctx.out.note("no messages");
      return received_any ? exit_success : exit_no_messages;
    }
  }
}

// -- ack ----------------------------------------------------------------------

/// Flags override the fields of every ack.
void apply_ack_flags(command_context& ctx, json_value& ack,
                     json::AllocatorType& allocator) {
  if (ctx.args.enabled("dlq"))
    client::set(ack, "status", "dlq", allocator);
  else if (ctx.args.enabled("failed") || ctx.args.has("error"))
    client::set(ack, "status", "failed", allocator);
  if (ctx.args.has("error"))
    client::set(ack, "error", ctx.args.text("error"), allocator);
  if (ctx.args.has("cg"))
    client::set(ack, "consumerGroup", ctx.args.text("cg"), allocator);
  if (ctx.args.has("lease-id"))
    client::set(ack, "leaseId", ctx.args.text("lease-id"), allocator);
  if (ctx.args.enabled("through"))
    client::set(ack, "through", json_value{true}, allocator);
}

struct ack_counts {
  size_t accepted = 0, rejected = 0, dead_lettered = 0;
};

std::string describe_ack_rejection(const json_value& result) {
  if (client::text_at(result, "code") == "earlier_unfinished")
    return "an earlier message of its partition is unfinished; ack the earlier "
           "messages first, or pass --through to complete them too";
  return client::text_at(result, "error");
}

void send_acks(command_context& ctx, json& acks, ack_counts& counts) {
  if (acks.Empty())
    return;
  json body{rapidjson::kObjectType, &acks.GetAllocator()};
  client::set(body, "acknowledgments", client::copy(acks, acks.GetAllocator()),
              acks.GetAllocator());
  auto response = ctx.post("/api/v1/ack/batch", body);
  for (auto& result : response.body.GetArray()) {
    if (client::flag_at(result, "success")) {
      ++counts.accepted;
      counts.dead_lettered += client::flag_at(result, "dlq") ? 1 : 0;
      continue;
    }
    ++counts.rejected;
    ctx.out.warn(client::text_at(result, "transactionId") + ": " +
                 describe_ack_rejection(result));
  }
  acks = json{rapidjson::kArrayType}; // also frees the allocator's memory
}

/// Accepts a line of `pop` output, an array of them, or a request body of
/// /api/v1/ack/batch.
void add_acks(command_context& ctx, const json_value& line, json& acks,
              const std::string& location,
              const std::string& outer_group = "") {
  if (line.IsArray() || !client::list_at(line, "acknowledgments").Empty()) {
    auto& entries =
      line.IsArray() ? line : client::list_at(line, "acknowledgments");
    for (auto& entry : entries.GetArray())
      add_acks(ctx, entry, acks, location,
               client::text_at(line, "consumerGroup"));
    return;
  }
  auto& allocator = acks.GetAllocator();
  json_value ack{rapidjson::kObjectType};
  for (auto name : {"transactionId", "partitionId"}) {
    auto field = line.IsObject() ? client::find(line, name) : nullptr;
    if (!field)
      throw command_error{exit_code::usage_error,
                          fmt::format("{}: missing {}", location, name)};
    client::set(ack, name, client::copy(*field, allocator), allocator);
  }
  if (!outer_group.empty())
    client::set(ack, "consumerGroup", outer_group, allocator);
  for (auto name :
       {"leaseId", "consumerGroup", "status", "error", "delayMs", "through"})
    if (auto field = client::find(line, name))
      client::set(ack, name, client::copy(*field, allocator), allocator);
  apply_ack_flags(ctx, ack, allocator);
  acks.PushBack(ack, allocator);
}

int ack(command_context& ctx) {
  json acks{rapidjson::kArrayType};
  ack_counts counts;
  if (ctx.args.has("batch")) {
    if (!ctx.args.positionals().empty())
      throw command_error{
        exit_code::usage_error,
        "specify either a transaction id or --batch, not both"};
    constexpr rapidjson::SizeType acks_per_request = 1000;
    line_reader lines{ctx.args.text("batch")};
    for (std::string line; lines.next_json(line);) {
      auto location = fmt::format("line {}", lines.number());
      std::string reason;
      auto parsed = client::read_json(line, &reason);
      if (!parsed)
        throw command_error{
          exit_code::usage_error,
          fmt::format("{}: invalid JSON: {}", location, reason)};
      add_acks(ctx, *parsed, acks, location);
      if (acks.Size() >= acks_per_request)
        send_acks(ctx, acks, counts);
    }
  } else {
    if (ctx.args.positionals().empty() || !ctx.args.has("partition-id"))
      throw command_error{exit_code::usage_error,
                          "specify a transaction id with --partition-id, or "
                          "--batch with the output of \"queenctl pop\""};
    json_value entry{rapidjson::kObjectType};
    auto& allocator = acks.GetAllocator();
    client::set(entry, "transactionId", ctx.args.positional(0), allocator);
    client::set(entry, "partitionId", ctx.args.text("partition-id"), allocator);
    apply_ack_flags(ctx, entry, allocator);
    acks.PushBack(entry, allocator);
  }
  send_acks(ctx, acks, counts);
  if (counts.accepted + counts.rejected == 0)
    return ctx.nothing_to_do("no messages in the input; nothing was acked");
  json summary{rapidjson::kObjectType};
  for (auto [name, value] : {std::pair{"acked", counts.accepted},
                             {"refused", counts.rejected},
                             {"deadLettered", counts.dead_lettered}})
    client::set(summary, name, json_value{static_cast<uint64_t>(value)},
                summary.GetAllocator());
  auto messages = pluralize(std::to_string(counts.accepted), "message");
  bool is_nack = ctx.args.enabled("failed") || ctx.args.enabled("dlq") ||
                 ctx.args.has("error");
  ctx.out.outcome(
    fmt::format("{}{}",
                is_nack ? "marked " + messages + " as failed"
                        : "acked " + messages,
                counts.dead_lettered
                  ? fmt::format(", {} dead-lettered", counts.dead_lettered)
                  : ""),
    summary);
  return counts.rejected > 0 ? exit_failure : exit_success;
}

// -- tx -----------------------------------------------------------------------

/// If the body names exactly one lease, assigns it to the acks that have none.
/// Several leases are ambiguous, so that is an error. Returns whether the body
/// changed.
bool fill_lease_ids(json& body) {
  std::set<std::string> lease_ids;
  std::vector<json_value*> acks_without_lease;
  for (auto& lease_id : client::list_at(body, "requiredLeases").GetArray())
    lease_ids.insert(client::text_of(lease_id));
  auto operations = body.FindMember("operations");
  if (operations == body.MemberEnd() || !operations->value.IsArray())
    return false;
  for (auto& operation : operations->value.GetArray()) {
    if (client::text_at(operation, "type") != "ack")
      continue;
    if (auto lease = client::text_at(operation, "leaseId"); !lease.empty())
      lease_ids.insert(lease);
    else
      acks_without_lease.push_back(&operation);
  }
  if (acks_without_lease.empty() || lease_ids.empty())
    return false;
  if (lease_ids.size() > 1)
    throw command_error{
      exit_code::usage_error,
      fmt::format("the ack of \"{}\" has no leaseId and the body names {} "
                  "leases; set its leaseId",
                  client::text_at(*acks_without_lease.front(), "transactionId"),
                  lease_ids.size())};
  for (auto operation : acks_without_lease)
    client::set(*operation, "leaseId", *lease_ids.begin(), body.GetAllocator());
  return true;
}

/// ", line N" for a parse error that ends in "(byte N)"; otherwise "".
std::string line_of_error(std::string_view text, const std::string& reason) {
  constexpr std::string_view marker = "(byte ";
  const auto position = reason.rfind(marker);
  if (position == reason.npos)
    return "";
  const auto before =
    text.substr(0, std::stoull(reason.substr(position + marker.size())));
  return fmt::format(", line {}",
                     std::count(before.begin(), before.end(), '\n') + 1);
}

/// The broker rejects such an operation without saying which one it is.
void check_operation_types(const json& body) {
  size_t index = 0;
  for (auto& operation : client::list_at(body, "operations").GetArray()) {
    if (auto type = client::text_at(operation, "type");
        type != "push" && type != "ack")
      throw command_error{
        exit_code::usage_error,
        fmt::format(R"(operations[{}].type must be "push" or "ack"; got "{}")",
                    index, type)};
    ++index;
  }
}

int tx(command_context& ctx) {
  if (!ctx.args.has("file"))
    throw command_error{
      exit_code::usage_error,
      "-f is required: pass a file with the transaction, or - for stdin"};
  auto text = read_file(ctx.args.text("file"));
  std::string reason;
  auto body = client::read_json(text, &reason);
  if (!body || !body->IsObject())
    throw command_error{exit_code::usage_error,
                        fmt::format("{}{}: invalid transaction: {}",
                                    ctx.args.text("file"),
                                    line_of_error(text, reason),
                                    body ? "expected a JSON object" : reason)};
  check_operation_types(*body);
  if (fill_lease_ids(*body))
    text = client::write_json(*body);
  auto dry_run = ctx.args.enabled("dry-run");
  auto response = ctx.post(
    dry_run ? "/api/v1/transaction?explain=true" : "/api/v1/transaction", text);
  auto committed = client::flag_at(response.body, "success");
  if (!ctx.out.is_table())
    ctx.out.object(response.body, {}, response.text);
  else if (dry_run)
    ctx.out.list(client::list_at(response.body, "votes"),
                 {{"VOTE", "vote", column::state},
                  {"KIND", "kind"},
                  {"ACTOR", "actor"},
                  {"REASON", "reason"}});
  else if (committed)
    ctx.out.list(client::list_at(response.body, "results"),
                 {{"INDEX", "index", column::number},
                  {"TYPE", "type"},
                  {"QUEUE", "queueName"},
                  {"TRANSACTION", "transactionId"},
                  {"OFFSET", "offset", column::number},
                  {"KEY", "key"},
                  {"VERSION", "version", column::number},
                  {"TIMER", "timerKey"}});
  if (committed)
    return exit_success;
  ctx.out.warn(dry_run ? "the transaction would be rolled back"
                       : fmt::format("{} ({})",
                                     client::text_at(response.body, "error"),
                                     client::text_at(response.body, "reason")));
  return exit_failure;
}

// -- lease --------------------------------------------------------------------

int extend_lease(command_context& ctx) {
  auto body = ctx.args.has("seconds")
                ? fmt::format(R"({{"seconds":{}}})", ctx.args.number("seconds"))
                : "{}";
  auto response = ctx.post(
    client::path({"/api/v1/lease/", ctx.args.positional(0), "/extend"}), body);
  if (!client::flag_at(response.body, "success"))
    throw command_error{exit_code::failure,
                        client::text_at(response.body, "error")};
  ctx.out.outcome("extended until " +
                    client::text_at(response.body, "expiresAt"),
                  response.body);
  return exit_success;
}

} // namespace

std::vector<command> message_commands() {
  const flag cg{"cg", flag_type::group,
                "Consumer group; without it the default group is used"};
  const flag partition{"partition", flag_type::text,
                       "Read only this partition"};
  const flag conflation{"conflation", flag_type::none,
                        "Deliver only the newest message of each partition; "
                        "set by the group's first pop"};
  return {
    {.name = "push",
     .help = "Push messages to a queue",
     .arguments = "<queue>",
     .aliases = "produce",
     .flags =
       {{"data", flag_type::text, "Push one message with this JSON payload"},
        {"file", flag_type::file,
         "File with one JSON payload per line, or - for stdin", "-", 'f'},
        {"partition", flag_type::text,
         "Target partition (default \"Default\")"},
        {"partition-key", flag_type::text,
         "Payload field that holds the partition name, such as customer.id"},
        {"batch", flag_type::number, "Messages per request", "100"},
        {"transaction-id", flag_type::text,
         "Deduplication key; valid only for a single message"},
        {"trace-id", flag_type::text,
         "Trace id (a UUID) to store with each message"},
        {"header", flag_type::text,
         "Header to add to each message, as name=value (repeatable)", "", 0, "",
         "", true},
        {"delay", flag_type::duration,
         "Deliver after this delay; until then each message is a timer"},
        {"full-timeout", flag_type::duration,
         "How long each request waits for room in a full queue; without it, "
         "push waits until it is interrupted"},
        {"wrapped", flag_type::none,
         "Read whole messages with their ids, as printed by pop"},
        {"dry-run", flag_type::none,
         "Print the messages without pushing them"}},
     .run = &push,
     .details =
       "queenctl push orders --data '{\"total\":12}' --partition "
       "customer-42\n"
       "queenctl push orders -f orders.jsonl --partition-key customer.id"},
    {.name = "pop",
     .help = "Lease messages and print one JSON object per line",
     .arguments = "[queue]",
     .flags =
       {cg,
        partition,
        {"limit", flag_type::number, "Maximum number of messages", "1", 'n'},
        {"batch", flag_type::number,
         "Messages per request; if set, requests repeat until --limit is "
         "reached"},
        {"max-partitions", flag_type::number,
         "Maximum number of partitions per request; on an unordered queue, "
         "each message is a partition",
         "1"},
        {"commit-on-delivery", flag_type::none,
         "Ack messages on delivery (at most once)", "", 0, "auto-ack"},
        {"wait", flag_type::none, "Wait for a message if none is available",
         "true"},
        {"timeout", flag_type::duration, "Maximum time to wait", "10s"},
        {"namespace", flag_type::text, "Pop from all queues in this namespace"},
        {"task", flag_type::text, "Pop from all queues with this task label"},
        {"from-mode", flag_type::text, "Start position of a new group", "", 0,
         "", "all new new-only"},
        {"since", flag_type::time,
         "Start time of a new group: a duration such as 5m, or a timestamp"},
        conflation},
     .run = &pop,
     .details =
       "queenctl pop orders --cg billing -n 10 | queenctl ack --batch -"},
    {.name = "tail",
     .help = "Stream messages, one JSON object per line",
     .arguments = "<queue>",
     .aliases = "consume",
     .flags = {{"cg", flag_type::group,
                "Consume as this group and ack each printed message"},
               partition,
               {"follow", flag_type::none,
                "Keep waiting for new messages until interrupted", "", 'f'},
               {"limit", flag_type::number,
                "Exit after this many messages; 0 means no limit", "0", 'n'},
               {"batch", flag_type::number, "Messages per request", "100"},
               {"max-partitions", flag_type::number,
                "Maximum number of partitions per request", "64"},
               {"auto-ack", flag_type::none,
                "Ack messages on delivery instead of after printing"},
               {"from", flag_type::time,
                "Start position (default beginning, or now with --follow)"},
               {"since", flag_type::time,
                "Same as --from: a duration such as 5m, or a timestamp"},
               conflation,
               {"idle-millis", flag_type::number,
                "Exit after this many milliseconds without a message"},
               {"concurrency", flag_type::number,
                "Number of concurrent requests", "1"},
               {"timeout", flag_type::duration,
                "Long-poll timeout of each request", "10s"}},
     .run = &tail,
     .details =
       "Without --cg, tail is read-only: it creates no group, moves no cursor "
       "and needs only a read-only token.\n--auto-ack, --batch, --concurrency, "
       "--max-partitions and --timeout apply only with --cg."},
    {.name = "ack",
     .help = "Acknowledge messages as completed or failed",
     .arguments = "[transactionId]",
     .flags =
       {{"partition-id", flag_type::text,
         "Partition id of the message, as printed by pop"},
        {"lease-id", flag_type::text, "Lease id returned by pop"},
        cg,
        {"failed", flag_type::none,
         "Nack: retry the message, or dead-letter it after the retry limit"},
        {"dlq", flag_type::none, "Dead-letter the message at once"},
        {"error", flag_type::text, "Error text to record; implies --failed"},
        {"through", flag_type::none,
         "Also complete the earlier messages of the partition"},
        {"batch", flag_type::file,
         "File with the output of queenctl pop, or - for stdin"}},
     .run = &ack,
     .details = "queenctl pop orders -n 10 | queenctl ack --batch -"},
    {.name = "tx",
     .help = "Commit acks, pushes, KV writes and timers atomically",
     .flags = {{"file", flag_type::file,
                "JSON body of POST /api/v1/transaction, or - for stdin", "",
                'f'},
               {"dry-run", flag_type::none,
                "Show each participant's vote without committing"}},
     .run = &tx,
     .details =
       "If the body names exactly one lease, acks without a leaseId use it."},
    {.name = "lease", .help = "Manage message leases"},
    {.name = "lease extend",
     .help = "Extend a lease",
     .arguments = "<leaseId>",
     .flags =
       {{"seconds", flag_type::number,
         "New lease duration from now (default: the queue's leaseTime)"}},
     .run = &extend_lease},
  };
}

} // namespace queen::ctl
