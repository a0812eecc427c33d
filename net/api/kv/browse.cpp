// Lists KV namespaces and their keys.

#include "actors/query/keys.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/fields.hpp"
#include "net/api/route.hpp"
#include "net/api/scope.hpp"

#include <algorithm>

namespace queen::net {

namespace {

namespace queries = actors::queries;

local_query list_kv_namespaces(const request_context& request) {
  return [tenant = request.tenant, scope = scope_of(request)](
           const persistence::store& store, domain::time_us) {
    json_writer out{512};
    out.begin_object().key("namespaces").begin_array();
    for (auto& entry : queries::namespaces_of(store, tenant))
      if (scope.allows_namespace(entry.name))
        out.begin_object()
          .text("namespace", entry.name)
          .number("keys", entry.keys)
          .end_object();
    out.end_array().end_object();
    return http_response{200, out.take(), {}};
  };
}

parsed<local_query> list_keys(const request_context& request) {
  auto body = TRY(read_body(request));
  fields in{body, {}};
  queries::key_filter filter;
  filter.ns = in.required_text("namespace");
  filter.prefix = in.optional_text("prefix").value_or("");
  filter.after = in.optional_text("after").value_or("");
  filter.limit = static_cast<size_t>(
    std::clamp<int64_t>(in.optional_integer("limit", accepted_min(request, 1),
                                            accepted_max(request, 1000))
                          .value_or(100),
                        1, 1000));
  filter.keys_only = in.optional_boolean("keysOnly").value_or(false);
  filter.include_expired =
    in.optional_boolean("includeExpired").value_or(false);
  TRY(in.status());
  TRY(require_namespace(scope_of(request), filter.ns));
  return [tenant = request.tenant, filter](const persistence::store& store,
                                           domain::time_us now) {
    auto page = queries::keys_of(store, now, tenant, filter);
    json_writer out{256 + page.bytes + 200 * page.rows.size()};
    out.begin_object().key("rows").begin_array();
    for (auto& row : page.rows) {
      out.begin_object().text("key", row.key);
      if (!filter.keys_only && row.stored.value.empty())
        out.boolean("encrypted", true);
      else if (!filter.keys_only)
        out.raw("value", row.stored.value);
      out.number("version", row.stored.version)
        .time("expiresAt", row.stored.expires_at)
        .time("updatedAt", row.stored.updated_at);
      if (filter.include_expired)
        out.boolean("expired", row.expired);
      out.end_object();
    }
    out.end_array()
      .boolean("truncated", page.truncated)
      .text_or_null("nextAfter", page.truncated && !page.rows.empty()
                                   ? std::string_view{page.rows.back().key}
                                   : std::string_view{})
      .number("bytes", page.bytes)
      .end_object();
    return http_response{200, out.take(), {}};
  };
}

constexpr route kv_browse_routes[] = {
  {"GET",
   "/api/v1/resources/kv/namespaces",
   access_level::read_only,
   scope_rule::handler,
   handler<&list_kv_namespaces>,
   {.id = "listKeyNamespaces",
    .summary = "Lists KV namespaces with their key counts",
    .responses = R"(200: {
         namespaces: [{namespace: text "the KV namespace",
         keys: int "the number of keys"}]})"}},
  {"POST",
   "/api/v1/resources/kv/list",
   access_level::read_only,
   scope_rule::handler,
   handler<&list_keys>,
   {.id = "listKeys",
    .summary = "Lists the keys of a namespace",
    .body = R"({
     namespace: text "the KV namespace"
     prefix?: text | null
     after?: text | null
     limit?: int | null "default 100, at most 1000"
     keysOnly?: bool | null
     includeExpired?: bool | null})",
    .responses =
      R"(200: {
         rows: [KvRow] "the keys that were found", truncated: bool,
         nextAfter: text | null, bytes: int})"}},
};

} // namespace

resource kv_browse_resource() {
  return {kv_browse_routes};
}

} // namespace queen::net
