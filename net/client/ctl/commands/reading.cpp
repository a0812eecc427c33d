// Looking at messages without taking them, and at what applications noted.

#include "net/client/ctl/job.hpp"

#include <fmt/format.h>

namespace queen::ctl {

namespace {

int list_messages(job& j) {
  client::query target{"/api/v1/messages"};
  target.add("queue", j.in.text("queue"))
    .add("partition", j.in.text("partition"))
    .add("status", j.in.text("status"))
    .add("consumerGroup", j.in.text("cg"))
    .add("where", j.in.text("where"))
    .add("from", j.time("from"))
    .add("to", j.time("to"))
    .add("limit", j.in.text("limit"))
    .add("offset", j.in.text("offset"));
  auto got = j.get(target);
  j.out.list(client::list_at(got.body, "messages"),
             {{"CREATED", "createdAt", column::time},
              {"QUEUE", "queue"},
              {"PARTITION", "partition"},
              {"OFFSET", "offset", column::number},
              {"TRANSACTION", "transactionId"},
              {"STATUS", "status", column::state},
              {"PARTITION ID", "partitionId", column::text, true},
              {"PAYLOAD", "payload", column::data}},
             got.text);
  auto applied = client::number_at(got.body, "pagination.limit");
  if (applied > 0 && applied < static_cast<double>(j.in.number("limit")))
    j.out.warn(fmt::format("The broker lists at most {:.0f} messages at a "
                           "time; use --offset for more.",
                           applied));
  return 0;
}

std::string message_path(job& j) {
  return client::path({"/api/v1/messages/", j.in.word(0), "/", j.in.word(1)});
}

int show_message(job& j) {
  auto got = j.get(message_path(j));
  j.out.one(got.body,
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
            got.text);
  auto& groups = client::list_at(got.body, "consumerGroups");
  if (j.out.for_people() && !groups.Empty()) {
    j.out.line("");
    j.out.list(groups, {{"CG", "name"},
                        {"DONE", "consumed"},
                        {"LEASE ENDS", "leaseExpiresAt", column::time}});
  }
  return 0;
}

int delete_message(job& j) {
  j.confirm(fmt::format("Deletes the dead letters of \"{}\", those of every "
                        "group; the message itself stays.",
                        j.in.word(1)));
  auto got = j.server().call({"DELETE", message_path(j)});
  if (got.status == 404)
    return j.nothing_to_do(
      fmt::format("\"{}\" has no dead letter.", j.in.word(1)));
  auto done = j.accept(got);
  j.out.outcome(fmt::format("deleted \"{}\"", j.in.word(1)), done.body);
  return 0;
}

int show_traces(job& j, const std::string& path) {
  client::query target{path};
  auto got = j.get(
    target.add("limit", j.in.text("limit")).add("offset", j.in.text("offset")));
  j.out.list(client::list_at(got.body, "traces"),
             {{"AT", "createdAt", column::time},
              {"CG", "consumerGroup"},
              {"EVENT", "eventType"},
              {"QUEUE", "queue_name"},
              {"PARTITION", "partition_name"},
              {"TRANSACTION", "transactionId"},
              {"DATA", "data", column::data}},
             got.text);
  return 0;
}

int traces_of_message(job& j) {
  return show_traces(
    j, client::path({"/api/v1/traces/", j.in.word(0), "/", j.in.word(1)}));
}

int traces_by_name(job& j) {
  return show_traces(j,
                     client::path({"/api/v1/traces/by-name/", j.in.word(0)}));
}

int trace_names(job& j) {
  client::query target{"/api/v1/traces/names"};
  auto got = j.get(
    target.add("limit", j.in.text("limit")).add("offset", j.in.text("offset")));
  j.out.list(client::list_at(got.body, "trace_names"),
             {{"NAME", "trace_name"},
              {"TRACES", "trace_count", column::number},
              {"MESSAGES", "message_count", column::number},
              {"LAST SEEN", "last_seen", column::time}},
             got.text);
  return 0;
}

} // namespace

std::vector<command> reading_commands() {
  const flag limit{"limit", takes::number, "at most so many", "100"};
  const flag offset{"offset", takes::number, "passes over so many", "0"};
  return {
    {.name = "messages",
     .help = "Look at messages without taking them",
     .also = "msg msgs message"},
    {.name = "messages list",
     .help =
       "List messages, the newest first; the last hour unless --from says",
     .also = "ls",
     .flags = {{"queue", takes::queue, "only of this queue"},
               {"partition", takes::text, "only of this partition"},
               {"status", takes::text, "only those", "", 0, "",
                "pending processing completed dead_letter failed"},
               {"cg", takes::group, "their status as this group sees it"},
               {"where", takes::text, "a filter: data.total > 100"},
               {"from", takes::time, "pushed since"},
               {"to", takes::time, "pushed until"},
               limit,
               offset},
     .run = &list_messages},
    {.name = "messages get",
     .help = "Show one message",
     .arguments = "<partitionId> <transactionId>",
     .also = "describe show",
     .run = &show_message},
    {.name = "messages delete",
     .help = "Delete the dead letters of a message",
     .arguments = "<partitionId> <transactionId>",
     .also = "rm",
     .flags = {{"yes", takes::nothing, "does not ask"}},
     .run = &delete_message},
    {.name = "messages traces",
     .help = "Show what applications noted about a message",
     .arguments = "<partitionId> <transactionId>",
     .flags = {limit, offset},
     .run = &traces_of_message},
    {.name = "traces", .help = "What applications noted about messages"},
    {.name = "traces names",
     .help = "List the names under which traces are found",
     .flags = {limit, offset},
     .run = &trace_names},
    {.name = "traces by-name",
     .help = "Show the traces of a name",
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
