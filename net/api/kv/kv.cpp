// Reads and writes keys, singly or in a batch. Each request becomes one
// transaction of KV operations.

#include "config/json/json_text.hpp"
#include "net/api/abort_reasons.hpp"
#include "net/api/kv/operations.hpp"
#include "net/api/route.hpp"

namespace queen::net {

namespace {

http_response bad_kv_body(std::string detail) {
  return render_kv_error({"kv_bad_body", std::move(detail)});
}

/// A query string usually means that a `?` in the key was not encoded, so the
/// request would address another key.
std::optional<kv_error> reject_query_string(const request_context& request) {
  if (request.query.unread(1).empty())
    return std::nullopt;
  return kv_error{"kv_no_query_string",
                  "this route takes no query string; a ? in a key is %3F"};
}

/// Reads namespace and key from the path.
std::optional<kv_error> read_key_path(const request_context& request,
                                      domain::kv_op_kind kind,
                                      domain::kv_op& out) {
  out.kind = kind;
  if (auto failure = reject_query_string(request))
    return failure;
  if (!request.path.empty())
    out.ns = request.path[0];
  if (request.path.size() > 1)
    out.key = request.path[1];
  if (auto failure = check_kv_namespace(out.ns, "ns"))
    return failure;
  if (!is_utf8(out.key))
    return kv_error{"kv_bad_key", "key is not UTF-8"};
  return check_kv_key(out.key, "key");
}

http_response
render_failed_precondition(const domain::transaction_reply& reply) {
  json_writer out;
  out.begin_object()
    .boolean("ok", false)
    .text("reason", to_string(reply.reason))
    .number("failedIndex", reply.failed_kv)
    .text("kvReason", to_string(reply.lost.reason))
    .number("version", reply.lost.version)
    .raw("value", reply.lost.value)
    .key("results")
    .begin_array()
    .end_array()
    .end_object();
  return {200, out.take(), {}};
}

size_t expected_kv_bytes(const domain::transaction_reply& reply) {
  size_t bytes = 64;
  for (const auto& result : reply.kv) {
    bytes += 160 + result.key.size() + result.value.size();
    for (const auto& row : result.rows)
      bytes += 160 + row.key.size() + row.value.size();
  }
  return bytes;
}

parsed<domain::transaction> parse_kv(const request_context& request,
                                     const limits& bounds, id_source& ids) {
  auto body = read_body(request);
  if (!body)
    return bad_kv_body(body.reason().detail);
  auto root = *body;
  auto operations = required_objects(root, "operations");
  if (!operations)
    return bad_kv_body(operations.reason().detail);
  fields top{root, {}};
  kv_rules rules;
  rules.requires_exact_delta = refuses_unused(request);
  rules.required = top.optional_boolean("required").value_or(false);
  if (top.failed())
    return bad_kv_body(top.first_problem().message);
  if (operations->empty())
    return http_response{200, R"({"results":[]})", {}};
  auto out = new_transaction(domain::request_kind::kv, request, ids);
  if (auto failure =
        read_kv_ops(*operations, "operations", rules, bounds, out.kv))
    return render_kv_error(*failure);
  return out;
}

http_response render_kv(const domain::transaction_reply& reply) {
  if (reply.reason == domain::abort_reason::kv_precondition)
    return render_failed_precondition(reply);
  if (reply.reason != domain::abort_reason::none)
    return render_operation_abort(reply);
  json_writer out{expected_kv_bytes(reply)};
  out.begin_object().key("results").begin_array();
  for (size_t i = 0; i < reply.kv.size(); ++i) {
    out.begin_object().number("index", i);
    write_kv_result(out, reply.kv[i]);
    out.end_object();
  }
  out.end_array().end_object();
  return {200, out.take(), {}};
}

parsed<domain::transaction> parse_kv_get(const request_context& request,
                                         id_source& ids) {
  domain::kv_op op;
  if (auto failure = read_key_path(request, domain::kv_op_kind::get, op))
    return render_kv_error(*failure);
  auto out = new_transaction(domain::request_kind::kv, request, ids);
  out.kv.push_back(std::move(op));
  return out;
}

parsed<domain::transaction> parse_kv_put(const request_context& request,
                                         const limits& bounds, id_source& ids) {
  domain::kv_op op;
  if (auto failure = read_key_path(request, domain::kv_op_kind::put, op))
    return render_kv_error(*failure);
  auto body = read_body(request);
  if (!body)
    return bad_kv_body(body.reason().detail);
  if (auto failure = read_kv_put(*body, {}, bounds, op))
    return render_kv_error(*failure);
  auto out = new_transaction(domain::request_kind::kv, request, ids);
  out.kv.push_back(std::move(op));
  return out;
}

parsed<domain::transaction> parse_kv_delete(const request_context& request,
                                            id_source& ids) {
  domain::kv_op op;
  query_reader query{request.query};
  if (auto expect = query.integer("expect", 0, INT64_MAX))
    op.expect = static_cast<domain::version_t>(*expect);
  if (auto failure = read_key_path(request, domain::kv_op_kind::erase, op))
    return render_kv_error(*failure);
  if (query.failed())
    return render_kv_error({"kv_bad_expect", query.problem()});
  auto out = new_transaction(domain::request_kind::kv, request, ids);
  out.kv.push_back(std::move(op));
  return out;
}

http_response render_kv_single(const domain::transaction_reply& reply) {
  if (reply.reason != domain::abort_reason::none || reply.kv.empty())
    return render_operation_abort(reply);
  json_writer out{expected_kv_bytes(reply)};
  const auto& result = reply.kv.front();
  out.begin_object();
  write_kv_result(out, result);
  out.end_object();
  http_response response{200, out.take(), {}};
  if (result.found)
    response.headers.emplace_back("ETag",
                                  '"' + std::to_string(result.version) + '"');
  return response;
}

constexpr std::string_view kv_schemas = R"(
KvOperation = {
  op: 'get' | 'getMany' | 'getPrefix' | 'put' | 'putIfAbsent' | 'delete' | 'incr' | 'check'
  ns: text
  key?: text
  keys?: [text] "the keys that getMany reads"
  prefix?: text
  limit?: int | null
  after?: text | null
  keysOnly?: bool | null
  value?: any
  ttlSeconds?: 1.. | null "required unless forever is true"
  forever?: bool | null
  expect?: 0.. | null "required version of the key; 0 means absent"
  delta?: number
  min?: number | null
  max?: number | null
  required?: bool | null "if this operation fails, the request writes nothing; in a transaction, the default for expect, check and incr"
}
KvResult = {
  index?: int
  op?: text
  key?: text
  found?: bool
  applied?: bool
  reason?: 'absent' | 'exists' | 'version' | 'limit' | 'type'
  value?: any
  version?: int
  expiresAt?: time | null
  updatedAt?: time | null
  rows?: [KvRow] "the keys that were found"
  missing?: [text]
  nextAfter?: text | null
  truncated?: bool
}
KvResults = {
  results: [KvResult]
  ok?: bool "false if a required operation failed and nothing was written"
  reason?: text
  failedIndex?: int
  kvReason?: text
  version?: int
  value?: any
}
)";

constexpr route kv_routes[] = {
  {"POST",
   "/api/v1/kv",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_kv, &render_kv, &render_operation_error>,
   {.id = "kv",
    .summary = "Reads and writes keys",
    .body = R"({
     operations: [KvOperation]
     required?: bool | null "the default for operations that omit it"})",
    .responses = "200: KvResults",
    .error_body = "OperationError",
    .idempotency_key = true}},
  {"GET",
   "/api/v1/kv/:ns/*key",
   access_level::read_only,
   scope_rule::command,
   handler<&parse_kv_get, &render_kv_single, &render_operation_error>,
   {.id = "getKey",
    .summary = "Returns one key, or found: false",
    .responses = "200: KvResult",
    .error_body = "OperationError"}},
  {"PUT",
   "/api/v1/kv/:ns/*key",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_kv_put, &render_kv_single, &render_operation_error>,
   {.id = "putKey",
    .summary = "Writes one key",
    .body = R"({
     value: any
     ttlSeconds?: 1.. | null "required unless forever is true"
     forever?: bool | null
     expect?: 0.. | null "required version of the key; 0 means absent"})",
    .responses = "200: KvResult",
    .error_body = "OperationError",
    .idempotency_key = true}},
  {"DELETE",
   "/api/v1/kv/:ns/*key",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_kv_delete, &render_kv_single, &render_operation_error>,
   {.id = "deleteKey",
    .summary = "Deletes one key",
    .query = R"({expect?: 0.. "required version of the key"})",
    .responses = "200: KvResult",
    .error_body = "OperationError",
    .idempotency_key = true}},
};

} // namespace

resource kv_resource() {
  return {kv_routes, kv_schemas};
}

} // namespace queen::net
