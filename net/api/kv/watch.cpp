// Long polls for changed keys.

#include "net/api/abort_reasons.hpp"
#include "net/api/kv/operations.hpp"
#include "net/api/route.hpp"

#include <algorithm>

namespace queen::net {

namespace {

constexpr int64_t watch_timeout_ms = 30000, watch_timeout_ms_max = 60000;

parsed<domain::watch_keys> parse_watch(const request_context& request) {
  auto body = read_body(request);
  if (!body)
    return render_kv_error({"kv_bad_body", body.reason().detail});
  fields in{*body, {}};
  domain::watch_keys out;
  out.tenant = request.tenant;
  out.ns = in.required_text("ns");
  out.key = in.optional_text("key");
  auto prefix = in.optional_text("prefix");
  out.prefix = prefix.value_or("");
  out.after = static_cast<domain::version_t>(
    in.optional_integer("after", 0, INT64_MAX).value_or(0));
  out.timeout_ms = static_cast<uint32_t>(
    std::min(in.optional_integer("timeoutMs", 0,
                                 accepted_max(request, watch_timeout_ms_max),
                                 "milliseconds")
               .value_or(watch_timeout_ms),
             watch_timeout_ms_max));
  if (out.key && prefix)
    in.fail("key and prefix exclude each other");
  if (in.failed())
    return render_kv_error({"kv_bad_body", in.first_problem().message});
  if (auto failure = check_kv_namespace(out.ns, "ns"))
    return render_kv_error(*failure);
  if (!out.key && !prefix)
    return render_kv_error(
      {"kv_prefix_required",
       "key or prefix is required; \"\" is the whole namespace"});
  if (out.key)
    if (auto failure = check_kv_key(*out.key, "key"))
      return render_kv_error(*failure);
  return out;
}

http_response render_watch(const domain::watch_reply& reply) {
  size_t bytes = 64;
  for (auto& row : reply.rows)
    bytes += 200 + row.key.size() + row.value.size();
  json_writer out{bytes};
  out.begin_object().key("rows").begin_array();
  for (auto& row : reply.rows) {
    out.begin_object().text("key", row.key);
    if (row.deleted)
      out.boolean("deleted", true).number("version", row.version);
    else
      out.raw("value", row.value)
        .number("version", row.version)
        .time("expiresAt", row.expires_at);
    out.time("updatedAt", row.updated_at).end_object();
  }
  out.end_array().number("next", reply.next);
  if (reply.reset)
    out.boolean("reset", true);
  if (reply.restored_version != 0)
    out.time("restoredAt", reply.restored_at)
      .number("restoredVersion", reply.restored_version);
  out.end_object();
  return {200, out.take(), {}};
}

constexpr std::string_view watch_schemas = R"(
KvRow = {
  key: text
  value?: any
  encrypted?: bool "in a list, instead of a value that this node cannot decrypt"
  version: int
  expiresAt?: time | null
  updatedAt?: time
  expired?: bool
  deleted?: bool "true if the key was deleted or expired"
}
)";

constexpr route watch_routes[] = {
  {"POST",
   "/api/v1/kv/watch",
   access_level::read_only,
   scope_rule::command,
   handler<&parse_watch, &render_watch, &render_operation_error>,
   {.id = "watchKeys",
    .summary = "Waits until a key changes",
    .body = R"({
     ns: text
     key?: text | null "required unless prefix is given"
     prefix?: text | null
     after?: 0.. | null "next from the previous response"
     timeoutMs?: int | null "default 30000, at most 60000"})",
    .responses = R"(200: {
     rows: [KvRow] "the changed keys, ordered by version"
     next: int "pass as after to continue watching"
     reset?: bool "discard cached state and continue from these rows"
     restoredAt?: time | null "the last restore or forced recovery; null in a fork"
     restoredVersion?: int "keys with a lower version were written before it"})",
    .error_body = "OperationError"}},
};

} // namespace

resource watch_resource() {
  return {watch_routes, watch_schemas};
}

} // namespace queen::net
