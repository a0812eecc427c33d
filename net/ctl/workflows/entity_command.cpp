// Shows everything that is stored under one name.

#include "net/ctl/command_context.hpp"
#include "net/ctl/workflows/run_record.hpp"
#include "net/ctl/workflows/section.hpp"

#include <fmt/format.h>

namespace queen::ctl {

namespace {

constexpr std::string_view entity_matching =
  "Finds KV keys, partitions and timer keys that equal the name or continue it "
  "with / or :. Payloads and transaction ids are not searched.";

struct entity_section {
  std::string_view title, list;
  columns layout;
};

std::vector<entity_section> entity_sections() {
  const column queue{"QUEUE", "queue"}, partition{"PARTITION", "partition"},
    group{"GROUP", "consumerGroup"}, data{"DATA", "data", column::data},
    retries{"RETRIES", "retryCount", column::number},
    last_error{"LAST ERROR", "lastError", column::prose};
  return {{"Workflow runs", "runs", run_columns()},
          {"Dead letters",
           "deadLetters",
           {{"FAILED", "failedAt", column::time},
            queue,
            partition,
            group,
            retries,
            {"ERROR", "errorMessage", column::prose},
            {"ID", "id", column::text, true}}},
          {"Backlog",
           "backlog",
           {queue,
            partition,
            group,
            {"PENDING", "pending", column::number},
            {"STATE", "state", column::state},
            {"UNTIL", "until", column::time},
            {"DELIVERIES", "deliveries", column::number},
            {"WORKER", "worker", column::text, true},
            last_error}},
          {"Keys",
           "keys",
           {{"NAMESPACE", "namespace"},
            {"KEY", "key"},
            {"UPDATED", "updatedAt", column::time},
            {"VALUE", "value", column::data}}},
          {"Timers",
           "timers",
           {{"DUE", "deliverAt", column::time},
            queue,
            {"KEY", "timerKey"},
            data,
            last_error}},
          {"Messages",
           "messages",
           {{"PUSHED", "createdAt", column::time},
            queue,
            partition,
            {"STATUS", "status", column::state},
            {"TRANSACTION ID", "transactionId", column::text, true},
            {"TRACE ID", "traceId", column::text, true},
            data}}};
}

/// Moves the keys that are run records into a list of their own.
void extract_runs(json& entity) {
  auto& allocator = entity.GetAllocator();
  json_value runs{rapidjson::kArrayType}, keys{rapidjson::kArrayType};
  for (const auto& row : client::list_at(entity, "keys").GetArray()) {
    const auto workflow = workflow_of(client::text_at(row, "namespace"));
    if (workflow.empty() ||
        !is_known_format(client::text_at(row, "value.format")))
      keys.PushBack(client::copy(row, allocator), allocator);
    else
      runs.PushBack(summarize_run(workflow, client::text_at(row, "key"),
                                  row["value"], allocator),
                    allocator);
  }
  client::set(entity, "keys", std::move(keys), allocator);
  client::set(entity, "runs", std::move(runs), allocator);
}

int show_entity(command_context& ctx) {
  const auto name = ctx.args.positional(0);
  if (name.empty())
    throw command_error{exit_code::usage_error, "the name must not be empty"};
  auto response =
    ctx.get(client::query{client::path({"/api/v1/entities/", name})}
              .add("limit", ctx.args.number("limit"))
              .add("scanLimit", ctx.args.number("scan-limit")));
  auto& entity = response.body;
  extract_runs(entity);
  ctx.out.object(entity, {{"Entity", "name"}}, response.text);
  bool found = false;
  for (const auto& section : entity_sections()) {
    const auto& rows = client::list_at(entity, section.list);
    found = found || !rows.Empty();
    if (ctx.out.is_table())
      print_section(ctx.out, section.title, rows, section.layout);
  }
  for (const auto& row : client::list_at(entity, "encryptedKeys").GetArray()) {
    found = true;
    ctx.out.warn(fmt::format("the node cannot decrypt key \"{}\" of \"{}\"",
                             client::text_at(row, "key"),
                             client::text_at(row, "namespace")));
  }
  for (const auto& gap : client::list_at(entity, "incomplete").GetArray()) {
    const auto list = client::text_at(gap, "list");
    ctx.out.warn(fmt::format("not all {} of \"{}\" {}",
                             list == "deadLetters" ? "dead letters" : list,
                             client::text_at(gap, "source"),
                             client::text_at(gap, "reason") == "scanLimit"
                               ? "were searched; raise --scan-limit"
                               : "fit into the response; see --limit"));
  }
  if (!found)
    return ctx.nothing_to_do(
      fmt::format("nothing found for \"{}\". {}", name, entity_matching));
  if (ctx.out.is_table())
    ctx.out.note(entity_matching);
  return 0;
}

} // namespace

std::vector<command> entity_commands() {
  return {
    {.name = "entity",
     .help = "Show the runs, keys, messages, timers and dead letters of a name",
     .arguments = "<name>",
     .flags = {{"limit", flag_type::number,
                "Rows of each kind per queue or namespace, at most 1000", "50"},
               {"scan-limit", flag_type::number,
                "Timers and dead letters to search by partition in each of the "
                "entity's queues",
                "1000"}},
     .run = &show_entity,
     .details = entity_matching}};
}

} // namespace queen::ctl
