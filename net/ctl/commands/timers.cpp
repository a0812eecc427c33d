// The `timers` commands.

#include "net/ctl/command_context.hpp"
#include "net/ctl/encoding.hpp"
#include "net/sdk/cpp/base64.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::ctl {

namespace {

int report_no_timer(command_context& ctx) {
  return ctx.nothing_to_do(fmt::format("queue \"{}\" has no timer \"{}\"",
                                       ctx.args.positional(0),
                                       ctx.args.positional(1)));
}

std::string timer_path(command_context& ctx) {
  return client::path(
    {"/api/v1/timers/", ctx.args.positional(0), "/", ctx.args.positional(1)});
}

int schedule_timer(command_context& ctx) {
  json body{rapidjson::kObjectType};
  auto& allocator = body.GetAllocator();
  auto set_string = [&](std::string_view name, const std::string& value) {
    if (!value.empty())
      client::set(body, name, value, allocator);
  };
  set_string("op", "schedule");
  set_string("queue", ctx.args.positional(0));
  set_string("timerKey", ctx.args.positional(1));
  set_string("partition", ctx.args.text("partition"));
  set_string("txn", ctx.args.text("transaction-id"));
  set_string("cron", ctx.args.text("cron"));
  set_string("timeZone", ctx.args.text("time-zone"));
  set_string("until", ctx.iso_time_flag("until"));
  set_string("catchUp", ctx.args.text("catch-up"));
  auto set_integer = [&](std::string_view name, int64_t value) {
    client::set(body, name, json_value{value}, allocator);
  };
  ctx.reject_together("in", "at");
  if (ctx.args.has("in"))
    set_integer("delayMs", ctx.args.duration("in").count());
  else if (auto due = ctx.time_flag("at"))
    set_integer("delayMs", std::max<int64_t>(
                             0, (due->timestamp - wall_clock() + 999) / 1000));
  if (ctx.args.has("every"))
    set_integer("every", ctx.args.duration("every").count());
  if (ctx.args.has("count"))
    set_integer("count", ctx.args.number("count"));
  auto data = ctx.args.has("data")
                ? decode_text(ctx.args.text("data"), "--data")
                : read_file("-");
  std::string reason;
  if (!client::read_json(data, &reason))
    throw command_error{
      exit_code::usage_error,
      fmt::format("the payload is not valid JSON: {}", reason)};
  // The route decodes a string payload as base64, so always encode it.
  set_string("payload", client::encode_base64(data));
  auto response = ctx.post("/api/v1/timers", "{\"operations\":[" +
                                               client::write_json(body) + "]}");
  auto& results = client::list_at(response.body, "results");
  if (results.Empty() || !client::flag_at(results[0], "ok"))
    throw command_error{exit_code::failure,
                        "the broker rejected the timer: " + response.text};
  ctx.out.object(results[0], {{"Status", "status"},
                              {"Delivery", "deliverAt", column::time},
                              {"Transaction", "txn"}});
  return 0;
}

int show_outcome(command_context& ctx, const json_response& response) {
  auto status = client::text_at(response.body, "status");
  if (!client::flag_at(response.body, "ok"))
    return status == "absent" ? report_no_timer(ctx)
                              : ctx.nothing_to_do(fmt::format(
                                  "the timer was not delivered: {}", status));
  ctx.out.outcome(fmt::format("{} \"{}\" of \"{}\"", status,
                              ctx.args.positional(1), ctx.args.positional(0)),
                  response.body);
  return 0;
}

int cancel_timer(command_context& ctx) {
  ctx.print_server_once();
  return show_outcome(ctx, ctx.remove(timer_path(ctx)));
}

int fire_timer(command_context& ctx) {
  return show_outcome(ctx, ctx.post(timer_path(ctx), R"({"fire":true})"));
}

int get_timer(command_context& ctx) {
  auto response = ctx.get(timer_path(ctx));
  if (!client::flag_at(response.body, "found"))
    return report_no_timer(ctx);
  auto display = client::copy(response.body, response.body.GetAllocator());
  auto payload = client::text_at(display, "payload");
  client::set(display, "readable",
              client::decode_base64(payload).value_or(payload),
              response.body.GetAllocator());
  ctx.out.object(ctx.out.is_table() ? display : response.body,
                 {{"Queue", "queue"},
                  {"Key", "timerKey"},
                  {"Partition", "partition"},
                  {"Delivery", "deliverAt", column::time},
                  {"Transaction", "txn"},
                  {"Every ms", "every"},
                  {"Cron", "cron"},
                  {"Time zone", "timeZone"},
                  {"Run", "run"},
                  {"Attempts", "attempts"},
                  {"Last error", "lastError"},
                  {"Message", "readable"}},
                 response.text);
  return 0;
}

int list_timers(command_context& ctx) {
  auto queue = ctx.args.positional(0);
  client::query target{queue.empty()
                         ? std::string{"/api/v1/timers"}
                         : client::path({"/api/v1/timers/", queue})};
  target.add("limit", ctx.args.text("limit"))
    .add("after", ctx.args.text("after"));
  if (ctx.args.enabled("failed")) {
    if (!queue.empty())
      throw command_error{
        exit_code::usage_error,
        "--failed covers all queues and cannot be combined with a queue name"};
    target.add("failed", "true");
  }
  auto response = ctx.get(target);
  ctx.out.list(client::list_at(response.body, "rows"),
               {{"DUE", "deliverAt", column::time},
                {"QUEUE", "queue"},
                {"KEY", "timerKey"},
                {"PARTITION", "partition"},
                {"EVERY", "every", column::number, true},
                {"CRON", "cron"},
                {"ATTEMPTS", "attempts", column::number},
                {"LAST ERROR", "lastError", column::prose}},
               response.text);
  if (auto next = client::text_at(response.body, "nextAfter"); !next.empty())
    ctx.out.note(
      fmt::format("more results available: use --after \"{}\"", next));
  return 0;
}

int count_timers(command_context& ctx) {
  client::query target{
    client::path({"/api/v1/timers/", ctx.args.positional(0)})};
  auto response =
    ctx.get(target.add("mode", "count").add("prefix", ctx.args.text("prefix")));
  ctx.out.object(response.body, {{"Timers", "count"}}, response.text);
  return 0;
}

} // namespace

std::vector<command> timer_commands() {
  return {
    {.name = "timers", .help = "Manage scheduled messages", .aliases = "timer"},
    {.name = "timers schedule",
     .help = "Schedule a message, replacing any timer with the same key",
     .arguments = "<queue> <key>",
     .flags = {{"in", flag_type::duration, "Deliver after this delay"},
               {"at", flag_type::time, "Deliver at this time"},
               {"data", flag_type::text,
                "JSON payload; read from stdin if omitted"},
               {"partition", flag_type::text, "Target partition"},
               {"transaction-id", flag_type::text,
                "Deduplication key of the message"},
               {"every", flag_type::duration, "Repeat at this interval"},
               {"cron", flag_type::text,
                "Repeat on a cron schedule, such as \"0 9 * * mon-fri\""},
               {"time-zone", flag_type::text,
                "Time zone for --cron, such as Europe/Berlin (default UTC)"},
               {"until", flag_type::time, "Stop repeating after this time"},
               {"count", flag_type::number, "Maximum number of runs"},
               {"catch-up", flag_type::text, "Missed runs to deliver", "", 0,
                "", "one all none"}},
     .run = &schedule_timer},
    {.name = "timers cancel",
     .help = "Cancel a timer",
     .arguments = "<queue> <key>",
     .aliases = "delete rm",
     .run = &cancel_timer},
    {.name = "timers fire",
     .help = "Deliver a timer's message immediately",
     .arguments = "<queue> <key>",
     .run = &fire_timer},
    {.name = "timers get",
     .help = "Show a timer",
     .arguments = "<queue> <key>",
     .aliases = "describe show",
     .run = &get_timer},
    {.name = "timers list",
     .help = "List the timers of a queue by key, or of all queues by due time",
     .arguments = "[queue]",
     .aliases = "ls",
     .flags = {{"limit", flag_type::number, "Maximum number of results", "100"},
               {"after", flag_type::text,
                "Pagination cursor from the previous page"},
               {"failed", flag_type::none,
                "List only timers whose delivery failed"}},
     .run = &list_timers},
    {.name = "timers count",
     .help = "Count the timers of a queue",
     .arguments = "<queue>",
     .flags = {{"prefix", flag_type::text, "Count only keys with this prefix"}},
     .run = &count_timers},
  };
}

} // namespace queen::ctl
