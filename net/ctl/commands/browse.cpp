// The `messages` and `traces` commands, which read without consuming.

#include "net/ctl/command_context.hpp"

#include <fmt/format.h>

namespace queen::ctl {

namespace {

int list_messages(command_context& ctx) {
  client::query target{"/api/v1/messages"};
  target.add("queue", ctx.args.text("queue"))
    .add("partition", ctx.args.text("partition"))
    .add("status", ctx.args.text("status"))
    .add("consumerGroup", ctx.args.text("cg"))
    .add("where", ctx.args.text("where"))
    .add("from", ctx.iso_time_flag("from"))
    .add("to", ctx.iso_time_flag("to"))
    .add("limit", ctx.args.text("limit"))
    .add("offset", ctx.args.text("offset"));
  auto response = ctx.get(target);
  ctx.out.list(client::list_at(response.body, "messages"),
               {{"CREATED", "createdAt", column::time},
                {"QUEUE", "queue"},
                {"PARTITION", "partition"},
                {"OFFSET", "offset", column::number},
                {"TRANSACTION", "transactionId"},
                {"STATUS", "status", column::state},
                {"PARTITION ID", "partitionId", column::text, true},
                {"PAYLOAD", "payload", column::data}},
               response.text);
  return 0;
}

std::string message_path(command_context& ctx) {
  return client::path(
    {"/api/v1/messages/", ctx.args.positional(0), "/", ctx.args.positional(1)});
}

int show_message(command_context& ctx) {
  auto response = ctx.get(message_path(ctx));
  ctx.out.object(response.body,
                 {{"Id", "id"},
                  {"Transaction", "transactionId"},
                  {"Queue", "queue"},
                  {"Partition", "partition"},
                  {"Created", "createdAt", column::time},
                  {"Status", "status", column::state},
                  {"Lease ends", "leaseExpiresAt", column::time},
                  {"Retries", "retryCount"},
                  {"Error", "errorMessage"},
                  {"Pushed by", "producerSub"},
                  {"Headers", "headers", column::data},
                  {"Payload", "payload", column::data}},
                 response.text);
  auto& groups = client::list_at(response.body, "consumerGroups");
  if (ctx.out.is_table() && !groups.Empty()) {
    ctx.out.line("");
    ctx.out.list(groups, {{"CG", "name"},
                          {"DONE", "consumed"},
                          {"LEASE ENDS", "leaseExpiresAt", column::time}});
  }
  return 0;
}

int delete_message(command_context& ctx) {
  ctx.confirm(fmt::format("Delete the dead letters of every message with the "
                          "transaction id \"{}\" in this partition, for all "
                          "consumer groups. The messages themselves are kept.",
                          ctx.args.positional(1)));
  auto response = ctx.server().call({"DELETE", message_path(ctx)});
  if (response.status == 404)
    return ctx.nothing_to_do(fmt::format("message \"{}\" has no dead letters",
                                         ctx.args.positional(1)));
  auto deleted = ctx.check_response(response);
  ctx.out.outcome(fmt::format("deleted \"{}\"", ctx.args.positional(1)),
                  deleted.body);
  return 0;
}

int show_traces(command_context& ctx, const std::string& path) {
  client::query target{path};
  auto response = ctx.get(target.add("limit", ctx.args.text("limit"))
                            .add("offset", ctx.args.text("offset")));
  ctx.out.list(client::list_at(response.body, "traces"),
               {{"AT", "createdAt", column::time},
                {"CG", "consumerGroup"},
                {"EVENT", "eventType"},
                {"QUEUE", "queue_name"},
                {"PARTITION", "partition_name"},
                {"TRANSACTION", "transactionId"},
                {"DATA", "data", column::data}},
               response.text);
  return 0;
}

int traces_of_message(command_context& ctx) {
  return show_traces(ctx,
                     client::path({"/api/v1/traces/", ctx.args.positional(0),
                                   "/", ctx.args.positional(1)}));
}

int traces_by_name(command_context& ctx) {
  return show_traces(
    ctx, client::path({"/api/v1/traces/by-name/", ctx.args.positional(0)}));
}

int trace_names(command_context& ctx) {
  client::query target{"/api/v1/traces/names"};
  auto response = ctx.get(target.add("limit", ctx.args.text("limit"))
                            .add("offset", ctx.args.text("offset")));
  ctx.out.list(client::list_at(response.body, "trace_names"),
               {{"NAME", "trace_name"},
                {"TRACES", "trace_count", column::number},
                {"MESSAGES", "message_count", column::number},
                {"LAST SEEN", "last_seen", column::time}},
               response.text);
  return 0;
}

} // namespace

std::vector<command> browse_commands() {
  const flag limit{"limit", flag_type::number, "Maximum number of results",
                   "100"};
  const flag offset{"offset", flag_type::number, "Skip the first N results",
                    "0"};
  return {
    {.name = "messages",
     .help = "Browse messages without consuming them",
     .aliases = "msg msgs message"},
    {.name = "messages list",
     .help =
       "List messages, newest first; covers the last hour unless --from is set",
     .aliases = "ls",
     .flags = {{"queue", flag_type::queue, "Filter by queue"},
               {"partition", flag_type::text, "Filter by partition"},
               {"status", flag_type::text, "Filter by status", "", 0, "",
                "pending processing completed dead_letter failed"},
               {"cg", flag_type::group,
                "Show the status for this consumer group"},
               {"where", flag_type::text,
                "Filter expression, such as data.total > 100"},
               {"from", flag_type::time,
                "Only messages pushed since this time"},
               {"to", flag_type::time, "Only messages pushed until this time"},
               limit,
               offset},
     .run = &list_messages},
    {.name = "messages get",
     .help = "Show a message",
     .arguments = "<partitionId> <transactionId>",
     .aliases = "describe show",
     .run = &show_message},
    {.name = "messages delete",
     .help = "Delete all dead letters with a transaction id",
     .arguments = "<partitionId> <transactionId>",
     .aliases = "rm",
     .flags = {{"yes", flag_type::none, "Skip the confirmation prompt"}},
     .run = &delete_message},
    {.name = "messages traces",
     .help = "Show the traces of a message",
     .arguments = "<partitionId> <transactionId>",
     .flags = {limit, offset},
     .run = &traces_of_message},
    {.name = "traces", .help = "Show trace events recorded by applications"},
    {.name = "traces names",
     .help = "List trace names",
     .flags = {limit, offset},
     .run = &trace_names},
    {.name = "traces by-name",
     .help = "Show the traces with a given name",
     .arguments = "<name>",
     .flags = {limit, offset},
     .run = &traces_by_name},
    {.name = "traces by-message",
     .help = "Show the traces of a message",
     .arguments = "<partitionId> <transactionId>",
     .flags = {limit, offset},
     .run = &traces_of_message},
  };
}

} // namespace queen::ctl
