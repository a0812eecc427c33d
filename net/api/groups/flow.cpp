// Sets, shows and removes the flow policy of a consumer group on a queue.

#include "actors/domain/text.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/approximate.hpp"
#include "net/api/fields.hpp"
#include "net/api/messages/pop.hpp"
#include "net/api/queue_not_found.hpp"
#include "net/api/route.hpp"

#include <algorithm>

namespace queen::net {

namespace {

constexpr int64_t concurrency_max = 100'000, rate_messages_max = 1'000'000,
                  per_ms_max = 3'600'000, weight_max = 1'000, priority_max = 9;
constexpr size_t separator_bytes_max = 8;
using domain::named_keys_max;
constexpr uint32_t reported_keys_max = 100;

/// One object of a policy. Errors: bad_flow.
class policy_object {
public:
  /// A misspelt field must not lift a limit, so only `known` ones may appear.
  static result<policy_object>
  open(json_value value, std::string path,
       std::initializer_list<std::string_view> known) {
    if (!value.is(json_kind::object))
      return error{errc::bad_flow, path + " must be an object, not " +
                                     std::string{describe_kind(value.kind())}};
    policy_object object{value, std::move(path)};
    for (const auto& member : value.children()) {
      const auto name = member.key().value_or("");
      if (!std::ranges::contains(known, name))
        return error{errc::bad_flow,
                     "unknown field " + object.path_of(shortened(name))};
    }
    return object;
  }

  std::optional<json_value> member(std::string_view name) const {
    return value_.present(name);
  }
  std::string path_of(std::string_view name) const {
    return (path_.empty() ? "" : path_ + ".") + std::string{name};
  }
  /// Without `standard`, the member is required.
  result<int64_t> integer(std::string_view name, int64_t min, int64_t max,
                          std::optional<int64_t> standard) const {
    const auto value = member(name);
    if (!value && standard)
      return *standard;
    const auto number = value ? value->integer() : std::nullopt;
    if (number && *number >= min && *number <= max)
      return *number;
    return error{errc::bad_flow,
                 path_of(name) + " " + integer_range_message(min, max, {})};
  }

private:
  policy_object(json_value value, std::string path)
    : value_(value), path_(std::move(path)) {}
  static std::string shortened(const std::string& name) {
    return name.substr(0, domain::utf8_prefix_size(name, 100));
  }

  json_value value_;
  std::string path_;
};

result<domain::flow_rate> read_rate(json_value value, std::string path) {
  const auto rate = TRY(policy_object::open(value, std::move(path),
                                            {"messages", "perMs", "burst"}));
  const auto messages =
    TRY(rate.integer("messages", 1, rate_messages_max, std::nullopt));
  const auto per_ms = TRY(rate.integer("perMs", 1, per_ms_max, 1000));
  const auto in_100_ms =
    std::clamp<int64_t>(messages * 100 / per_ms, 1, rate_messages_max);
  const auto burst =
    TRY(rate.integer("burst", 1, rate_messages_max, in_100_ms));
  return domain::flow_rate{static_cast<uint32_t>(messages),
                           static_cast<uint32_t>(per_ms),
                           static_cast<uint32_t>(burst)};
}

result<domain::flow_limits> read_flow_limits(const policy_object& object) {
  domain::flow_limits limits;
  const auto concurrency =
    TRY(object.integer("concurrency", 1, concurrency_max, 0));
  limits.concurrency = static_cast<uint32_t>(concurrency);
  if (const auto rate = object.member("rate"))
    limits.rate = TRY(read_rate(*rate, object.path_of("rate")));
  return limits;
}

result<domain::named_key> read_named_key(json_value value,
                                         const std::string& separator) {
  domain::named_key key;
  auto name = value.key();
  if (!name || name->size() > domain::name_bytes_max)
    return error{errc::bad_flow, "a name in keys must be text of at most " +
                                   std::to_string(domain::name_bytes_max) +
                                   " bytes"};
  key.name = std::move(*name);
  if (!separator.empty() && key.name.contains(separator))
    return error{errc::bad_flow,
                 "keys." + key.name +
                   " contains the keySeparator, so no partition has this key"};
  const auto object = TRY(policy_object::open(
    value, "keys." + key.name, {"concurrency", "rate", "weight", "priority"}));
  key.limits = TRY(read_flow_limits(object));
  const auto weight = TRY(object.integer("weight", 1, weight_max, 1));
  key.weight = static_cast<uint32_t>(weight);
  key.priority =
    TRY(object.integer("priority", -priority_max, priority_max, 0));
  return key;
}

result<std::vector<domain::named_key>>
read_named_keys(json_value value, const std::string& separator) {
  const auto members = value.children();
  if (!value.is(json_kind::object) || members.size() > named_keys_max)
    return error{errc::bad_flow, "keys must be an object with at most " +
                                   std::to_string(named_keys_max) + " members"};
  std::vector<domain::named_key> keys;
  for (const auto& member : members) {
    auto key = TRY(read_named_key(member, separator));
    keys.push_back(std::move(key));
  }
  std::sort(keys.begin(), keys.end(),
            [](const auto& a, const auto& b) { return a.name < b.name; });
  const auto repeated = std::adjacent_find(
    keys.begin(), keys.end(),
    [](const auto& a, const auto& b) { return a.name == b.name; });
  if (repeated != keys.end())
    return error{errc::bad_flow, "keys." + repeated->name + " appears twice"};
  return keys;
}

result<domain::flow_policy> read_policy(json_value body) {
  const auto root = TRY(policy_object::open(
    body, "", {"concurrency", "rate", "keySeparator", "perKey", "keys"}));
  domain::flow_policy policy;
  policy.group = TRY(read_flow_limits(root));
  if (const auto separator = root.member("keySeparator")) {
    policy.key_separator = separator->text().value_or("");
    if (policy.key_separator.empty() ||
        policy.key_separator.size() > separator_bytes_max)
      return error{errc::bad_flow, "keySeparator must be text of 1 to 8 bytes"};
  }
  if (const auto value = root.member("perKey")) {
    const auto per_key =
      TRY(policy_object::open(*value, "perKey", {"concurrency", "rate"}));
    policy.per_key = TRY(read_flow_limits(per_key));
  }
  if (const auto keys = root.member("keys"))
    policy.keys = TRY(read_named_keys(*keys, policy.key_separator));
  return policy;
}

/// The path parameters are group and queue.
template <class Command>
result<Command> flow_command(const request_context& request,
                             const limits& bounds) {
  Command command;
  command.tenant = request.tenant;
  command.group = request.path.at(0);
  command.queue = request.path.at(1);
  TRY(check_path_name("group", command.group, bounds));
  TRY(check_path_name("queue", command.queue, bounds));
  return command;
}

parsed<domain::set_flow> parse_put_flow(const request_context& request,
                                        const limits& bounds) {
  auto command = TRY(flow_command<domain::set_flow>(request, bounds));
  query_reader query{request.query};
  command.keeps_keys = query.boolean("keepKeys").value_or(false);
  TRY(query.status());
  TRY(read_body(request));
  // That document does not record objects under arbitrary names. It is dropped,
  // or its members would be reported as unknown.
  request.document.reset();
  constexpr size_t depth = 4; // keys.name.rate.burst
  const auto document = json_document::parse_stored(request.body, depth);
  command.policy = TRY(read_policy(std::get<json_document>(document).root()));
  return command;
}

parsed<domain::set_flow> parse_delete_flow(const request_context& request,
                                           const limits& bounds) {
  return TRY(flow_command<domain::set_flow>(request, bounds));
}

parsed<domain::describe_flow> parse_get_flow(const request_context& request,
                                             const limits& bounds) {
  auto command = TRY(flow_command<domain::describe_flow>(request, bounds));
  command.keys_max = reported_keys_max;
  return command;
}

void write_hold(json_writer& out, const domain::flow_usage& usage) {
  const bool held = usage.held_by != domain::hold_reason::ready;
  out.text_or_null("heldBy", held ? hold_name(usage.held_by) : "")
    .time("until", usage.until);
}

void write_flow_view(json_writer& out, const domain::flow_reply& reply) {
  if (reply.policy)
    out.number("leased", reply.usage.leased);
  else
    out.null("leased");
  write_hold(out, reply.usage);
  out.key("keys").begin_array();
  for (const auto& key : reply.keys) {
    out.begin_object()
      .text("key", key.key)
      .number("leased", key.usage.leased)
      .number("waiting", key.waiting);
    write_hold(out, key.usage);
    write_approximate(out, key.approximate).end_object();
  }
  out.end_array();
}

template <class Command>
http_response render_flow(const Command& command,
                          const domain::flow_reply& reply) {
  if (!reply.queue_exists)
    return queue_not_found(command.queue);
  json_writer out;
  out.begin_object()
    .boolean("success", true)
    .text("consumerGroup", command.group)
    .text("queueName", command.queue)
    .raw("flow", reply.policy ? to_json(*reply.policy) : "null");
  if constexpr (std::is_same_v<Command, domain::describe_flow>)
    write_flow_view(out, reply);
  if (reply.lacks_separator)
    out.key("warnings")
      .begin_array()
      .text("perKey and keys need a keySeparator in an unordered queue, where "
            "every job is otherwise its own key: use \"/\"")
      .end_array();
  return {200, out.end_object().take(), {}};
}

constexpr std::string_view flow_schemas = R"(
FlowRate = {
  messages: 1..1000000 "deliveries allowed per period"
  perMs?: 1..3600000 | null "the period in milliseconds; default 1000"
  burst?: 1..1000000 | null "by default what accrues in 100 ms, at least 1"
}
FlowPolicy = {
  concurrency?: 1..100000 | null "partitions that the group may lease at once"
  rate?: FlowRate | null
  keySeparator?: text | null "a partition's key is its name up to this text"
  perKey?: {concurrency?: 1..100000 | null, rate?: FlowRate | null} | null
  keys?: {*: FlowKey} | null "settings of single keys, at most 1000"
}
FlowKey = {
  concurrency?: 1..100000 | null "by default that of perKey"
  rate?: FlowRate | null "by default that of perKey"
  weight?: 1..1000 | null "the key's share of deliveries; default 1"
  priority?: int | null "-9 to 9, default 0; higher goes first"
}
FlowSet = {
  success: bool
  consumerGroup: text
  queueName: text
  flow: FlowPolicy | null
  warnings?: [text] "settings that have no effect"
}
FlowView = {
  success: bool
  consumerGroup: text
  queueName: text
  flow: FlowPolicy | null
  leased: int | null "partitions; null without a policy"
  heldBy: 'rate limit' | 'concurrency limit' | null "the group's own limits"
  until: time | null
  keys: [{
    key: text "the partition name up to keySeparator"
    leased: int
    waiting: int "partitions that wait for a worker"
    heldBy: 'rate limit' | 'concurrency limit' | null
    until: time | null
    approximate?: bool "waiting is an estimate"
  }] "the 100 keys with the most waiting partitions"
}
)";

constexpr std::string_view flow_path =
  "/api/v1/consumer-groups/:group/queues/:queue/flow";

constexpr route flow_routes[] = {
  {"PUT",
   flow_path,
   access_level::read_write,
   scope_rule::command,
   handler<&parse_put_flow, &render_flow<domain::set_flow>>,
   {.id = "setFlow",
    .summary = "Replaces a consumer group's flow policy on a queue",
    .query =
      R"({keepKeys?: bool "keeps the stored keys that the policy does not name"})",
    .body = "FlowPolicy",
    .responses = "200: FlowSet"}},
  {"GET",
   flow_path,
   access_level::read_only,
   scope_rule::command,
   handler<&parse_get_flow, &render_flow<domain::describe_flow>>,
   {.id = "getFlow",
    .summary = "Returns a flow policy and what it currently holds back",
    .responses = "200: FlowView",
    .current_header = true}},
  {"DELETE",
   flow_path,
   access_level::read_write,
   scope_rule::command,
   handler<&parse_delete_flow, &render_flow<domain::set_flow>>,
   {.id = "deleteFlow",
    .summary = "Removes a consumer group's flow policy from a queue",
    .responses = "200: FlowSet"}},
};

} // namespace

resource flow_resource() {
  return {flow_routes, flow_schemas};
}

} // namespace queen::net
