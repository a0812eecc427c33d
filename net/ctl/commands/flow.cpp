#include "net/ctl/commands/flow.hpp"

#include "net/ctl/commands/queue_document.hpp"
#include "net/ctl/commands/seek.hpp"
#include "net/ctl/yaml.hpp"

#include <fmt/format.h>

namespace queen::ctl {

namespace {

json read_policy_document(const std::string& file) {
  auto name = file == "-" ? std::string{"stdin"} : file;
  auto text = read_file(file);
  std::vector<json> documents;
  // The YAML parser rejects some valid JSON, such as surrogate pairs.
  if (auto document = client::read_json(text))
    documents.push_back(std::move(*document));
  else
    documents = read_yaml(text, name);
  // An empty file must not lift the limits.
  if (documents.size() != 1 || !documents.front().IsObject())
    throw command_error{
      exit_code::usage_error,
      fmt::format("{} must contain one policy, such as {{\"concurrency\": "
                  "10}}; to remove the policy, use --clear",
                  name)};
  if (documents.front().HasMember("flow"))
    reject_unknown_keys(
      documents.front(),
      "success consumerGroup queueName flow leased heldBy until keys", name);
  return std::move(documents.front());
}

/// "100 per 1s, burst 10".
std::string format_rate(const json_value& rate) {
  auto period_ms = static_cast<int64_t>(client::number_at(rate, "perMs"));
  return fmt::format("{} per {}, burst {}", client::text_at(rate, "messages"),
                     period_ms % 1000 == 0
                       ? fmt::format("{}s", period_ms / 1000)
                       : fmt::format("{}ms", period_ms),
                     client::text_at(rate, "burst"));
}

void print_named_keys(output& out, const json_value& policy) {
  auto keys = client::find(policy, "keys");
  if (!keys || keys->ObjectEmpty())
    return;
  json rows{rapidjson::kArrayType};
  auto& allocator = rows.GetAllocator();
  for (auto& key : keys->GetObject()) {
    auto row = client::copy(key.value, allocator);
    client::set(row, "key", client::text_of(key.name), allocator);
    if (auto rate = client::find(key.value, "rate"))
      client::set(row, "rate", format_rate(*rate), allocator);
    rows.PushBack(row, allocator);
  }
  out.line("");
  out.list(rows, {{"KEY", "key"},
                  {"PRIORITY", "priority", column::number},
                  {"WEIGHT", "weight", column::number},
                  {"CONCURRENCY", "concurrency", column::number},
                  {"RATE", "rate"}});
}

void print_active_keys(output& out, const json_value& keys) {
  if (keys.Empty())
    return;
  json rows{rapidjson::kArrayType};
  auto& allocator = rows.GetAllocator();
  for (auto& key : keys.GetArray()) {
    auto row = client::copy(key, allocator);
    if (client::flag_at(key, "approximate"))
      client::set(row, "waiting", "~" + client::text_at(key, "waiting"),
                  allocator);
    rows.PushBack(row, allocator);
  }
  out.line("");
  out.list(rows, {{"KEY", "key"},
                  {"LEASED", "leased", column::number},
                  {"WAITING", "waiting", column::number},
                  {"HELD BY", "heldBy", column::state},
                  {"UNTIL", "until", column::time}});
}

void show_flow(command_context& ctx, const std::string& path,
               const std::string& subject) {
  auto response = ctx.get(path);
  auto& view = response.body;
  if (!ctx.out.is_table())
    return ctx.out.object(view, {}, response.text);
  if (!client::find(view, "flow"))
    return ctx.out.line(subject + " has no flow policy");
  for (auto [name, source] : {std::pair{"groupRate", "flow.rate"},
                              {"perKeyRate", "flow.perKey.rate"}})
    if (auto rate = client::find(view, source))
      client::set(view, name, format_rate(*rate), view.GetAllocator());
  ctx.out.object(
    view, {{"Group", "consumerGroup"},
           {"Queue", "queueName"},
           {"Concurrency", "flow.concurrency", column::number},
           {"Rate", "groupRate"},
           {"Key separator", "flow.keySeparator"},
           {"Concurrency per key", "flow.perKey.concurrency", column::number},
           {"Rate per key", "perKeyRate"},
           {"Leased", "leased", column::number},
           {"Held by", "heldBy", column::state},
           {"Until", "until", column::time}});
  print_named_keys(ctx.out, view["flow"]);
  print_active_keys(ctx.out, client::list_at(view, "keys"));
}

void clear_flow(command_context& ctx, const std::string& path,
                const std::string& subject) {
  ctx.print_server_once();
  auto had_policy = client::find(ctx.get_current(path).body, "flow") != nullptr;
  auto response = ctx.remove(path);
  ctx.out.outcome(had_policy ? "removed the flow policy of " + subject
                             : subject + " has no flow policy",
                  response.body);
}

void set_flow(command_context& ctx, const std::string& path,
              const std::string& subject) {
  auto document = read_policy_document(ctx.args.text("file"));
  // This command's own output has the policy under "flow".
  const json_value& policy =
    document.HasMember("flow") ? document["flow"] : document;
  if (policy.IsNull())
    return clear_flow(ctx, path, subject);
  ctx.print_server_once();
  auto group = ctx.args.positional(0);
  auto queue = ctx.args.positional(1);
  bool is_known = group_exists(ctx, group, queue);
  auto response = ctx.send({"PUT", path, client::write_json(policy)});
  if (!is_known) // even with --quiet, because the name may be misspelled
    ctx.out.warn(fmt::format("queue \"{}\" has no consumer group \"{}\" yet; "
                             "the policy applies from its first pop",
                             queue, group));
  ctx.out.outcome("set the flow policy of " + subject, response.body);
}

} // namespace

int manage_flow(command_context& ctx) {
  auto group = ctx.args.positional(0);
  auto queue = ctx.args.positional(1);
  if (group.empty() || queue.empty())
    throw command_error{exit_code::usage_error,
                        "the group and the queue must not be empty; the "
                        "default group is __QUEUE_MODE__"};
  if (ctx.args.has("file") && ctx.args.enabled("clear"))
    throw command_error{exit_code::usage_error,
                        "--file and --clear cannot be combined"};
  auto path = client::path(
    {"/api/v1/consumer-groups/", group, "/queues/", queue, "/flow"});
  auto subject = fmt::format("\"{}\" on \"{}\"", group, queue);
  if (ctx.args.has("file"))
    set_flow(ctx, path, subject);
  else if (ctx.args.enabled("clear"))
    clear_flow(ctx, path, subject);
  else
    show_flow(ctx, path, subject);
  return 0;
}

} // namespace queen::ctl
