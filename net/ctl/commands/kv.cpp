// The `kv` commands.

#include "net/ctl/command_context.hpp"
#include "net/sdk/cpp/json_checks.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::ctl {

namespace {

/// Builds and sends one operation of POST /api/v1/kv.
class kv_request {
public:
  kv_request(command_context& ctx, std::string_view op) : ctx_(ctx) {
    text("op", op);
    text("ns", ctx.args.positional(0));
  }
  kv_request& text(std::string_view name, std::string_view value) {
    client::set(body_, name, value, allocator());
    return *this;
  }
  kv_request& value(std::string_view name, json_value field_value) {
    client::set(body_, name, std::move(field_value), allocator());
    return *this;
  }
  kv_request& number_if_given(std::string_view flag) {
    return ctx_.args.has(flag) ? value(flag, json_value{ctx_.args.number(flag)})
                               : *this;
  }
  /// Without --ttl the key never expires.
  kv_request& expiry() {
    if (!ctx_.args.has("ttl"))
      return value("forever", json_value{true});
    return value("ttlSeconds", json_value{ctx_.args.whole_seconds("ttl")});
  }
  json::AllocatorType& allocator() { return body_.GetAllocator(); }

  /// Sends the operation and prints its result. Returns exit code 4 if the key
  /// is absent or a condition failed.
  int run(const columns& layout) {
    auto response = ctx_.post("/api/v1/kv", "{\"operations\":[" +
                                              client::write_json(body_) + "]}");
    auto& results = client::list_at(response.body, "results");
    if (results.Empty())
      throw command_error{exit_code::failure,
                          "invalid response from the broker: no result"};
    auto& result = results[0];
    auto is_false = [&](const char* name) {
      auto field = client::find(result, name);
      return field && field->IsFalse();
    };
    if (auto rows = client::find(result, "rows"))
      ctx_.out.list(*rows, layout, response.text);
    else
      ctx_.out.object(result, layout, response.text);
    for (auto& key : client::list_at(result, "missing").GetArray())
      ctx_.out.note(fmt::format("key \"{}\" not found", client::text_of(key)));
    if (is_false("found"))
      return ctx_.nothing_to_do(
        fmt::format("key \"{}\" not found", ctx_.args.positional(1)));
    if (is_false("applied"))
      return ctx_.nothing_to_do(
        fmt::format("not applied: {}", client::text_at(result, "reason")));
    return 0;
  }

private:
  command_context& ctx_;
  json body_{rapidjson::kObjectType};
};

const columns row_columns{{"KEY", "key"},
                          {"VALUE", "value", column::data},
                          {"VERSION", "version", column::number},
                          {"EXPIRES", "expiresAt", column::time},
                          {"UPDATED", "updatedAt", column::time, true}};
const columns write_columns{{"Applied", "applied"},
                            {"Reason", "reason"},
                            {"Value", "value", column::data},
                            {"Version", "version"},
                            {"Expires", "expiresAt", column::time}};

/// Parses `text` as JSON, and falls back to a JSON string.
json_value parse_value(const std::string& text,
                       json::AllocatorType& allocator) {
  auto parsed = client::read_json(text);
  return parsed ? client::copy(*parsed, allocator)
                : json_value{text.data(),
                             static_cast<rapidjson::SizeType>(text.size()),
                             allocator};
}

int kv_get(command_context& ctx) {
  if (ctx.args.positionals().size() == 2)
    return kv_request{ctx, "get"}
      .text("key", ctx.args.positional(1))
      .run({{"Value", "value", column::data},
            {"Version", "version"},
            {"Expires", "expiresAt", column::time},
            {"Updated", "updatedAt", column::time}});
  kv_request operation{ctx, "getMany"};
  json_value keys{rapidjson::kArrayType};
  for (size_t i = 1; i < ctx.args.positionals().size(); ++i)
    keys.PushBack(json_value{ctx.args.positional(i), operation.allocator()},
                  operation.allocator());
  return operation.value("keys", std::move(keys)).run(row_columns);
}

int kv_put(command_context& ctx) {
  kv_request operation{ctx,
                       ctx.args.enabled("if-absent") ? "putIfAbsent" : "put"};
  auto text =
    ctx.args.positionals().size() > 2 ? ctx.args.positional(2) : read_file("-");
  return operation.text("key", ctx.args.positional(1))
    .value("value", parse_value(text, operation.allocator()))
    .number_if_given("expect")
    .expiry()
    .run(write_columns);
}

int kv_delete(command_context& ctx) {
  ctx.print_server_once();
  return kv_request{ctx, "delete"}
    .text("key", ctx.args.positional(1))
    .number_if_given("expect")
    .run(write_columns);
}

int kv_increment(command_context& ctx) {
  auto parse_number = [&](const std::string& text, std::string_view name) {
    auto parsed = client::read_json(text);
    if (!parsed || !client::is_number(*parsed))
      throw command_error{
        exit_code::usage_error,
        fmt::format("{} must be a number; got \"{}\"", name, text)};
    return parsed;
  };
  kv_request operation{ctx, "incr"};
  operation.text("key", ctx.args.positional(1));
  auto delta = parse_number(
    ctx.args.positionals().size() > 2 ? ctx.args.positional(2) : "1", "delta");
  operation.value("delta", client::copy(*delta, operation.allocator()));
  for (auto flag : {"min", "max"})
    if (ctx.args.has(flag))
      operation.value(flag,
                      client::copy(*parse_number(ctx.args.text(flag),
                                                 fmt::format("--{}", flag)),
                                   operation.allocator()));
  return operation.expiry().run(write_columns);
}

int kv_check(command_context& ctx) {
  return kv_request{ctx, "check"}
    .text("key", ctx.args.positional(1))
    .value("expect", json_value{ctx.args.number("expect")})
    .run(write_columns);
}

int kv_list(command_context& ctx) {
  json body{rapidjson::kObjectType};
  auto& allocator = body.GetAllocator();
  client::set(body, "namespace", ctx.args.positional(0), allocator);
  client::set(body, "prefix", ctx.args.positional(1), allocator);
  client::set(body, "limit", json_value{ctx.args.number("limit")}, allocator);
  client::set(body, "keysOnly", json_value{ctx.args.enabled("keys-only")},
              allocator);
  if (ctx.args.has("after"))
    client::set(body, "after", ctx.args.text("after"), allocator);
  auto response = ctx.post("/api/v1/resources/kv/list", body);
  ctx.out.list(client::list_at(response.body, "rows"), row_columns,
               response.text);
  if (auto next = client::text_at(response.body, "nextAfter"); !next.empty())
    ctx.out.note(
      fmt::format("more results available: use --after \"{}\"", next));
  return 0;
}

int list_namespaces(command_context& ctx) {
  auto response = ctx.get("/api/v1/resources/kv/namespaces");
  ctx.out.list(client::list_at(response.body, "namespaces"),
               {{"NAMESPACE", "namespace"}, {"KEYS", "keys", column::number}},
               response.text);
  return 0;
}

/// Prints one line per change until interrupted.
int kv_watch(command_context& ctx) {
  json body{rapidjson::kObjectType};
  auto& allocator = body.GetAllocator();
  client::set(body, "ns", ctx.args.positional(0), allocator);
  client::set(body,
              ctx.args.enabled("prefix") || ctx.args.positionals().size() < 2
                ? "prefix"
                : "key",
              ctx.args.positional(1), allocator);
  auto after = ctx.args.number("after");
  auto remaining = ctx.args.has("limit") ? ctx.args.number("limit") : INT64_MAX;
  broken_pipe_watcher watcher;
  while (remaining > 0 && !command_context::interrupted) {
    client::set(body, "after", json_value{after}, allocator);
    auto response = ctx.post("/api/v1/kv/watch", body);
    if (client::flag_at(response.body, "reset"))
      ctx.out.warn("older changes are no longer available; restarting from the "
                   "current state");
    for (auto& row : client::list_at(response.body, "rows").GetArray())
      if (remaining-- > 0)
        ctx.out.json_line(row);
    ctx.out.flush();
    after = static_cast<int64_t>(
      client::number_at(response.body, "next", static_cast<double>(after)));
  }
  return 0;
}

} // namespace

std::vector<command> kv_commands() {
  const flag ttl{"ttl", flag_type::duration,
                 "Time to live; without it the key never expires"};
  const flag expect{
    "expect", flag_type::number,
    "Require this version; 0 requires that the key does not exist"};
  return {
    {.name = "kv", .help = "Read and write the key-value store"},
    {.name = "kv get",
     .help = "Get one or more keys",
     .arguments = "<namespace> <key> [key...]",
     .run = &kv_get},
    {.name = "kv put",
     .help = "Set a key",
     .arguments = "<namespace> <key> [value]",
     .flags = {ttl,
               expect,
               {"if-absent", flag_type::none,
                "Write only if the key does not exist"}},
     .run = &kv_put,
     .details = "The value is parsed as JSON; anything else is stored as a "
                "string. If it is omitted, it is read from stdin.\nExits with "
                "4 if a condition fails."},
    {.name = "kv delete",
     .help = "Delete a key",
     .arguments = "<namespace> <key>",
     .aliases = "rm",
     .flags = {expect},
     .run = &kv_delete},
    {.name = "kv incr",
     .help = "Increment a counter",
     .arguments = "<namespace> <key> [delta]",
     .flags = {{"min", flag_type::text,
                "Fail if the result would be below this value"},
               {"max", flag_type::text,
                "Fail if the result would be above this value"},
               ttl},
     .run = &kv_increment},
    {.name = "kv check",
     .help = "Check that a key has a given version",
     .arguments = "<namespace> <key>",
     .flags = {{"expect", flag_type::number,
                "Expected version; 0 means that the key does not exist", "0"}},
     .run = &kv_check},
    {.name = "kv list",
     .help = "List the keys of a namespace",
     .arguments = "<namespace> [prefix]",
     .aliases = "ls",
     .flags = {{"limit", flag_type::number, "Maximum number of results", "100"},
               {"after", flag_type::text, "Start after this key"},
               {"keys-only", flag_type::none, "Omit values"}},
     .run = &kv_list},
    {.name = "kv namespaces",
     .help = "List namespaces",
     .run = &list_namespaces},
    {.name = "kv watch",
     .help = "Stream changes, one JSON object per line",
     .arguments = "<namespace> [key]",
     .flags = {{"prefix", flag_type::none, "Treat the key as a prefix"},
               {"after", flag_type::number, "Start after this version", "0"},
               {"limit", flag_type::number, "Exit after this many changes", "",
                'n'}},
     .run = &kv_watch},
  };
}

} // namespace queen::ctl
