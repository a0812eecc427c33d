// `queenctl postgres` and `queenctl outbox`.

#include "net/ctl/command_context.hpp"
#include "net/ctl/outbox/relay.hpp"
#include "net/ctl/terminal_text.hpp"

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include <algorithm>

namespace queen::ctl {

namespace {

void require_usage(bool condition, const std::string& message) {
  if (!condition)
    throw command_error{exit_code::usage_error, message};
}

std::string outbox_name(const arguments& args) {
  auto name = args.positional(0);
  auto is_allowed = [](char c) {
    return absl::ascii_isalnum(c) || c == '.' || c == '_' || c == '-';
  };
  require_usage(
    !name.empty() && name.size() <= 64 && std::ranges::all_of(name, is_allowed),
    "an outbox name has 1 to 64 of the characters A-Z a-z 0-9 . _ -");
  return name;
}

size_t row_count_flag(const arguments& args, std::string_view flag) {
  auto count = static_cast<size_t>(args.number(flag));
  require_usage(
    count >= 1 && count <= outbox::batch_rows_max,
    fmt::format("--{} must be from 1 to {}", flag, outbox::batch_rows_max));
  return count;
}

outbox::outbox_tables open_tables(const arguments& args) {
  auto file = args.text("database-file");
  require_usage(
    !args.has("database-file") || !file.empty(),
    "--database-file must not be empty; omit it to use the PG* variables");
  return {outbox::database{file}, outbox::sql_schema{args.text("schema")}};
}

outbox::outbox_tables open_verified_tables(const arguments& args) {
  auto tables = open_tables(args);
  tables.verify();
  return tables;
}

int print_schema(command_context& ctx) {
  ctx.out.text(
    outbox::sql_schema{ctx.args.text("schema")}.qualify(outbox::schema_script));
  return 0;
}

int run_relay(command_context& ctx) {
  using namespace std::chrono_literals;
  const outbox::relay_options options{
    .publishing = {row_count_flag(ctx.args, "batch"),
                   ctx.args.enabled("adopt")},
    .poll_interval = ctx.args.duration("poll"),
    .lock_ttl = std::chrono::seconds{ctx.args.whole_seconds("lock-ttl")}};
  require_usage(options.poll_interval >= 1ms && options.poll_interval <= 1h,
                "--poll must be from 1ms to 1h");
  require_usage(options.lock_ttl >= 1s && options.lock_ttl <= 1h,
                "--lock-ttl must be from 1s to 1h");
  require_usage(!ctx.args.has("token") || !ctx.args.has("token-file"),
                "--token and --token-file exclude each other");
  outbox::outbox_broker broker{ctx.connect_options(), outbox_name(ctx.args)};
  auto tables = open_tables(ctx.args);
  outbox::relay{tables, broker, ctx.out, options}.run();
  return 0;
}

int show_outbox_status(command_context& ctx) {
  constexpr int warning_exit_code = 1;
  auto name = outbox_name(ctx.args);
  auto read = [&](const std::string& key) {
    return ctx.post(
      "/api/v1/kv",
      fmt::format(R"({{"operations":[{{"op":"get","ns":"{}","key":"{}"}}]}})",
                  outbox::kv_namespace, key));
  };
  auto response = read(name + "/status");
  auto& results = client::list_at(response.body, "results");
  if (results.Empty())
    throw command_error{exit_code::failure,
                        "invalid response from the broker: no result"};
  auto stored = client::find(results[0], "value");
  if (!stored) {
    ctx.out.warn(fmt::format(
      "outbox \"{}\" has no status; check the name and the relay's log", name));
    return warning_exit_code;
  }
  auto updated_at = parse_iso8601(client::text_at(*stored, "updatedAt"));
  if (client::number_at(*stored, "format") != 1 || !updated_at)
    throw command_error{exit_code::failure,
                        "the status has an unknown format; upgrade queenctl"};
  auto warnings = outbox::status_warnings(
    *stored, static_cast<double>(wall_clock() - *updated_at) / 1e6,
    ctx.args.duration("max-age"));
  // The status lacks this report until the active relay's next update.
  const auto unseen = read(outbox::unseen_rows_key(name));
  for (auto result : client::json_view{unseen.text}["results"].elements())
    if (result["value"].is_object())
      warnings.push_back(outbox::unseen_rows_warning(result["value"]));
  ctx.out.object(*stored,
                 {{"Host", "host"},
                  {"Database", "database"},
                  {"Updated", "updatedAt", column::time},
                  {"Rows per second", "rowsPerSecond"},
                  {"Oldest row", "oldestAgeSeconds", column::seconds},
                  {"Held queues", "heldQueues", column::data},
                  {"Rejected rows", "rejectedRows", column::number},
                  {"Select (ms)", "selectMs"},
                  {"Last error", "lastError.message"},
                  {"Last error at", "lastError.at", column::time}},
                 response.text);
  for (auto& warning : warnings)
    ctx.out.warn(warning);
  return warnings.empty() ? 0 : warning_exit_code;
}

outbox::rejected_filter rejected_filter_of(const command_context& ctx) {
  ctx.reject_empty({"queue"});
  for (auto& id : ctx.args.positionals())
    require_usage(!id.empty() && std::ranges::all_of(id, absl::ascii_isdigit),
                  fmt::format("a row id is a number; got \"{}\"", id));
  return {ctx.args.positionals(), ctx.args.text("queue")};
}

outbox::rejected_filter explicit_rejected_filter(const command_context& ctx) {
  auto filter = rejected_filter_of(ctx);
  require_usage(ctx.args.enabled("all") ==
                  (filter.ids.empty() && filter.queue.empty()),
                "select rows either by id and --queue, or with --all");
  return filter;
}

int list_rejected(command_context& ctx) {
  auto filter = rejected_filter_of(ctx);
  auto limit = row_count_flag(ctx.args, "limit");
  auto rows = open_verified_tables(ctx.args).list_rejected(filter, limit + 1);
  json list{rapidjson::kArrayType};
  auto& allocator = list.GetAllocator();
  for (auto& row : std::span{rows}.first(std::min(limit, rows.size()))) {
    json_value entry{rapidjson::kObjectType};
    client::set(entry, "id", json_value{row.id}, allocator);
    // Invalid UTF-8 is one reason for a rejection.
    for (auto& [field, text] :
         {std::pair{"uid", row.uid},
          {"queue", row.queue},
          {"partition", row.partition},
          {"payloadPrefix", row.payload_prefix},
          {"error", row.error},
          {"rejectedAt", format_iso8601(row.rejected_at)}})
      client::set(entry, field, escape_multiline(text), allocator);
    list.PushBack(entry, allocator);
  }
  ctx.out.list(list, {{"ID", "id"},
                      {"QUEUE", "queue", column::prose},
                      {"PARTITION", "partition", column::prose},
                      {"REJECTED", "rejectedAt", column::time},
                      {"ERROR", "error", column::prose},
                      {"PAYLOAD", "payloadPrefix", column::prose, true}});
  if (rows.size() > limit)
    ctx.out.note("there are more rows; raise --limit or select a --queue");
  return 0;
}

int report_row_count(command_context& ctx, std::string_view verb,
                     int64_t count) {
  if (count == 0)
    return ctx.nothing_to_do("no rejected row matches");
  json result{rapidjson::kObjectType};
  client::set(result, verb, json_value{count}, result.GetAllocator());
  ctx.out.outcome(
    fmt::format("{} {}", verb, pluralize(std::to_string(count), "row")),
    result);
  return 0;
}

int retry_rejected(command_context& ctx) {
  auto filter = explicit_rejected_filter(ctx);
  const auto count = open_verified_tables(ctx.args).retry_rejected(filter);
  if (count != 0)
    ctx.out.warn("a cancellation does not cover a rejected row; if the "
                 "application has cancelled one of these jobs, cancel it again "
                 "once the relay has published it");
  return report_row_count(ctx, "retried", count);
}

int delete_rejected(command_context& ctx) {
  auto filter = explicit_rejected_filter(ctx);
  require_usage(ctx.args.enabled("yes"),
                "deleted rows are never published. Nothing was changed; pass "
                "--yes to confirm.");
  return report_row_count(
    ctx, "deleted", open_verified_tables(ctx.args).delete_rejected(filter));
}

} // namespace

std::vector<command> outbox_commands() {
  const flag schema{"schema", flag_type::text, "Name of the SQL schema",
                    "queen"};
  const flag database{"database-file", flag_type::file,
                      "File with a libpq connection string; without it, "
                      "libpq's environment variables apply"};
  const flag queue{"queue", flag_type::queue, "Select the rows of this queue"};
  const flag all{"all", flag_type::none, "Select all rejected rows"};
  return {
    {.name = "postgres", .help = "Prepare a PostgreSQL database"},
    {.name = "postgres schema",
     .help = "Print the SQL script that creates the outbox and the inbox",
     .flags = {schema},
     .run = &print_schema},
    {.name = "outbox", .help = "Publish messages from a PostgreSQL outbox"},
    {.name = "outbox run",
     .help = "Publish each committed row exactly once, until interrupted",
     .arguments = "<name>",
     .flags = {database,
               schema,
               {"batch", flag_type::number,
                "Rows per transaction, at most 1000", "500"},
               {"poll", flag_type::duration, "Wait after a partial batch",
                "50ms"},
               {"lock-ttl", flag_type::duration,
                "Time after which another copy replaces a crashed relay",
                "10s"},
               {"adopt", flag_type::none,
                "Take over a name that another database has used"},
               {"token-file", flag_type::file,
                "File with the broker's token, which may be replaced while the "
                "command runs"}},
     .run = &run_relay},
    {.name = "outbox status",
     .help = "Show the status of a relay; exits with 1 on a warning",
     .arguments = "<name>",
     .flags = {{"max-age", flag_type::duration,
                "Warn if the oldest row has waited this long", "60s"}},
     .run = &show_outbox_status},
    {.name = "outbox rejected",
     .help = "Manage the rows that the broker rejected"},
    {.name = "outbox rejected list",
     .help = "List rejected rows with their errors",
     .arguments = "[id...]",
     .aliases = "ls",
     .flags = {database,
               schema,
               queue,
               {"limit", flag_type::number,
                "Maximum number of rows, at most 1000", "100"}},
     .run = &list_rejected},
    {.name = "outbox rejected retry",
     .help = "Move rejected rows to the end of the outbox",
     .arguments = "[id...]",
     .flags = {database, schema, queue, all},
     .run = &retry_rejected},
    {.name = "outbox rejected delete",
     .help = "Delete rejected rows",
     .arguments = "[id...]",
     .flags = {database,
               schema,
               queue,
               all,
               {"yes", flag_type::none, "Confirm the deletion"}},
     .run = &delete_rejected},
  };
}

} // namespace queen::ctl
