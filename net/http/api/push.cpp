#include "net/http/api/push.hpp"

#include "net/http/api/binary.hpp"
#include "net/http/api/headers.hpp"
#include "net/http/api/refusals.hpp"

#include <algorithm>

namespace queen::net {

namespace {

std::optional<json_value> payload_of(const fields& item, push_form form) {
  auto payload = item.any("payload");
  if (!payload && form == push_form::in_transaction)
    payload = item.any("data");
  return payload;
}

} // namespace

domain::push_item read_push_item(json_value item, const place& where,
                                 push_form form, const http_call& call,
                                 const limits& bounds, id_source& ids,
                                 problem& why) {
  static const domain::slice braces = domain::slice::own("{}");
  fields in{item, where};
  domain::push_item out;
  out.queue = in.required_text("queue");
  in.bound_name("queue", out.queue, bounds.name_bytes_max);
  if (auto partition = in.optional_text("partition"))
    out.partition = std::move(*partition);
  in.bound_name("partition", out.partition, bounds.name_bytes_max);
  out.message_id = ids.next();
  if (auto id = in.optional_text("transactionId"))
    out.transaction_id = std::move(*id);
  in.bound_text("transactionId", out.transaction_id, transaction_id_bytes_max);
  if (auto trace = in.any("traceId"))
    if (auto text = trace->text())
      out.trace_id = domain::parse_uuid(*text);
  if (auto payload = payload_of(in, form))
    out.payload = payload->raw_slice();
  else if (form == push_form::in_transaction)
    out.payload = braces;
  else
    in.fail("payload", "is required");
  if (auto given = in.any("headers")) {
    auto headers = read_headers(given, bounds);
    if (!headers.problem.empty())
      in.fail("headers", headers.problem);
    out.headers = std::move(headers.headers);
  }
  out.producer_sub = call.producer_sub;
  if (in.failed())
    why = in.why();
  return out;
}

/// For clients that only count: most messages are new, and need no line each.
static rendered render_counts(const domain::command& asked,
                              const domain::reply& given) {
  if (auto failed = std::get_if<error>(&given))
    return render_error(*failed);
  auto& what = std::get<domain::transaction>(asked);
  auto& reply = std::get<domain::transaction_reply>(given);
  if (reply.reason == domain::refusal::internal)
    return refused_call(reply);
  bool refused = reply.reason != domain::refusal::none;
  auto count = what.pushes.size();
  auto duplicate = static_cast<size_t>(
    std::count_if(reply.pushes.begin(), reply.pushes.end(),
                  [](auto& pushed) { return pushed.duplicate; }));
  json_writer out;
  out.begin_object()
    .number("count", count)
    .number("queued", refused ? 0 : count - duplicate)
    .number("duplicate", duplicate)
    .number("error", refused ? count : 0)
    .end_object();
  return {201, out.take(), {}};
}

static parsed<domain::transaction>
parse_packed_push(const http_call& call, const limits& bounds, id_source& ids) {
  auto read = read_binary_push(call, bounds, ids);
  if (!read)
    return render_error(read.reason());
  if (read->counts)
    call.answer_as = &render_counts;
  domain::transaction out;
  out.request_id = ids.next();
  out.tenant = call.tenant;
  out.kind = domain::call_kind::push;
  out.pushes = std::move(read->pushes);
  return out;
}

parsed<domain::transaction> parse_push(const http_call& call,
                                       const limits& bounds, id_source& ids) {
  if (is_binary(call, binary_push))
    return parse_packed_push(call, bounds, ids);
  auto body = read_object(call);
  if (!body.problem.empty())
    return plain_error(errc::bad_body, body.problem);
  auto items = read_objects(body.document->root(), "items");
  if (!items.present)
    return plain_error(errc::bad_request, "items is required");
  if (!items.problem.empty())
    return plain_error(errc::bad_request, items.problem);
  if (items.elements.empty())
    return rendered{201, "[]", {}};
  domain::transaction out;
  out.request_id = ids.next();
  out.tenant = call.tenant;
  out.kind = domain::call_kind::push;
  out.pushes.reserve(items.elements.size());
  problem why;
  for (size_t i = 0; i < items.elements.size(); ++i) {
    out.pushes.push_back(read_push_item(items.elements[i], {"items", i},
                                        push_form::plain, call, bounds, ids,
                                        why));
    if (!why.message.empty())
      return plain_error(errc::bad_request, why.message);
  }
  return out;
}

void write_transaction_id(json_writer& out, std::string_view name,
                          const domain::push_item& of) {
  if (of.minted())
    out.id(name, of.message_id);
  else
    out.text(name, of.transaction_id);
}

[[gnu::flatten]] rendered render_push(const domain::transaction& asked,
                                      const domain::transaction_reply& reply) {
  if (reply.reason == domain::refusal::internal)
    return refused_call(reply);
  bool refused = reply.reason != domain::refusal::none ||
                 reply.pushes.size() != asked.pushes.size();
  json_writer out{asked.pushes.size() * 280 + 16};
  out.begin_array();
  for (size_t i = 0; i < asked.pushes.size(); ++i) {
    const auto& item = asked.pushes[i];
    out.begin_object().number("index", i);
    if (refused) {
      out.id("message_id", item.message_id);
    } else {
      out.id("message_id", reply.pushes[i].message_id);
    }
    write_transaction_id(out, "transaction_id", item);
    write_transaction_id(out, "transactionId", item);
    out.text("queueName", item.queue);
    if (refused)
      out.text("status", "error").text("error", refusal_text(reply));
    else
      out.text("status", reply.pushes[i].duplicate ? "duplicate" : "queued")
        .number("offset", reply.pushes[i].offset);
    out.end_object();
  }
  out.end_array();
  return {201, out.take(), {}};
}

} // namespace queen::net
