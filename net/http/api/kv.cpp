#include "net/http/api/kv.hpp"

#include "net/http/api/kv_ops.hpp"
#include "net/http/api/refusals.hpp"
#include "net/http/json/json_text.hpp"

namespace queen::net {

namespace {

rendered bad_body(std::string detail) {
  return refuse_kv({"kv_bad_body", std::move(detail)});
}

domain::transaction empty_call(const http_call& call, id_source& ids) {
  domain::transaction out;
  out.request_id = ids.next();
  out.tenant = call.tenant;
  out.kind = domain::call_kind::kv;
  return out;
}

/// Mostly it is a key whose `?` was not encoded, and the call would be about
/// another key.
std::optional<op_refusal> refuse_query(const http_call& call) {
  if (call.query.unread(1).empty())
    return std::nullopt;
  return op_refusal{"kv_no_query_string",
                    "this route takes no query string; a ? in a key is %3F"};
}

/// The operation that the path names, with its kind.
std::optional<op_refusal>
read_path(const http_call& call, domain::kv_op_kind kind, domain::kv_op& out) {
  out.kind = kind;
  if (auto wrong = refuse_query(call))
    return wrong;
  if (!call.path.empty())
    out.ns = call.path[0];
  if (call.path.size() > 1)
    out.key = call.path[1];
  if (auto wrong = check_kv_namespace(out.ns, "ns"))
    return wrong;
  if (!is_utf8(out.key))
    return op_refusal{"kv_bad_key", "key is not UTF-8"};
  return check_kv_key(out.key, "key");
}

rendered render_lost(const domain::transaction_reply& reply) {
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

size_t expected_bytes(const domain::transaction_reply& reply) {
  size_t bytes = 64;
  for (const auto& result : reply.kv) {
    bytes += 160 + result.key.size() + result.value.size();
    for (const auto& row : result.rows)
      bytes += 160 + row.key.size() + row.value.size();
  }
  return bytes;
}

} // namespace

rendered refuse_kv(const op_refusal& why) {
  std::string_view code =
    why.too_large ? "payload_too_large" : "kv_bad_request";
  json_writer out;
  out.begin_object()
    .text("error", code)
    .text("reason", why.reason)
    .text("detail", why.detail)
    .text("code", code)
    .end_object();
  return {why.too_large ? 413u : 400u, out.take(), {}};
}

parsed<domain::transaction> parse_kv(const http_call& call,
                                     const limits& bounds, id_source& ids) {
  auto body = read_object(call);
  if (!body.problem.empty())
    return bad_body(body.problem);
  auto root = body.document->root();
  auto list = read_objects(root, "operations");
  if (!list.present)
    return bad_body("operations is required");
  if (!list.problem.empty())
    return bad_body(list.problem);
  fields top{root, {}};
  kv_rules rules;
  rules.required = top.optional_boolean("required").value_or(false);
  if (top.failed())
    return bad_body(top.why().message);
  if (list.elements.empty())
    return rendered{200, R"({"results":[]})", {}};
  auto out = empty_call(call, ids);
  if (auto wrong =
        read_kv_ops(list.elements, "operations", rules, bounds, out.kv))
    return refuse_kv(*wrong);
  return out;
}

rendered render_kv(const domain::transaction&,
                   const domain::transaction_reply& reply) {
  if (reply.reason == domain::refusal::kv_precondition)
    return render_lost(reply);
  if (reply.reason != domain::refusal::none)
    return refused_operation(reply);
  json_writer out{expected_bytes(reply)};
  out.begin_object().key("results").begin_array();
  for (size_t i = 0; i < reply.kv.size(); ++i) {
    out.begin_object().number("index", i);
    write_kv_result(out, reply.kv[i]);
    out.end_object();
  }
  out.end_array().end_object();
  return {200, out.take(), {}};
}

parsed<domain::transaction> parse_kv_get(const http_call& call,
                                         id_source& ids) {
  domain::kv_op op;
  if (auto wrong = read_path(call, domain::kv_op_kind::get, op))
    return refuse_kv(*wrong);
  auto out = empty_call(call, ids);
  out.kv.push_back(std::move(op));
  return out;
}

parsed<domain::transaction> parse_kv_put(const http_call& call,
                                         const limits& bounds, id_source& ids) {
  domain::kv_op op;
  if (auto wrong = read_path(call, domain::kv_op_kind::put, op))
    return refuse_kv(*wrong);
  auto body = read_object(call);
  if (!body.problem.empty())
    return bad_body(body.problem);
  if (auto wrong = read_kv_put(body.document->root(), {}, bounds, op))
    return refuse_kv(*wrong);
  auto out = empty_call(call, ids);
  out.kv.push_back(std::move(op));
  return out;
}

parsed<domain::transaction> parse_kv_delete(const http_call& call,
                                            id_source& ids) {
  domain::kv_op op;
  query_reader query{call.query};
  if (auto expect = query.integer("expect", 0, INT64_MAX))
    op.expect = static_cast<domain::version_t>(*expect);
  if (auto wrong = read_path(call, domain::kv_op_kind::erase, op))
    return refuse_kv(*wrong);
  if (query.failed())
    return refuse_kv({"kv_bad_expect", query.problem()});
  auto out = empty_call(call, ids);
  out.kv.push_back(std::move(op));
  return out;
}

rendered render_kv_single(const domain::transaction&,
                          const domain::transaction_reply& reply) {
  if (reply.reason != domain::refusal::none || reply.kv.empty())
    return refused_operation(reply);
  json_writer out{expected_bytes(reply)};
  const auto& result = reply.kv.front();
  out.begin_object();
  write_kv_result(out, result);
  out.end_object();
  rendered answer{200, out.take(), {}};
  if (result.found)
    answer.headers.emplace_back("ETag",
                                '"' + std::to_string(result.version) + '"');
  return answer;
}

} // namespace queen::net
