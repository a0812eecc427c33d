#include "net/api/messages/push.hpp"

#include "net/api/abort_reasons.hpp"
#include "net/api/messages/binary.hpp"
#include "net/api/messages/headers.hpp"
#include "net/api/messages/message_uuid.hpp"
#include "net/api/route.hpp"

#include <algorithm>

namespace queen::net {

namespace {

/// Nothing if the response has a result for each item.
std::optional<http_response>
render_push_rejection(const domain::transaction& command,
                      const domain::transaction_reply& reply) {
  if (reply.reason == domain::abort_reason::internal)
    return render_abort(reply);
  if (reply.reason == domain::abort_reason::name_too_long)
    return error_response(errc::bad_request, reply.error);
  if (reply.reason != domain::abort_reason::queue_full)
    return std::nullopt;
  json_writer out;
  out.begin_object()
    .text("error", reply.error)
    .text("code", to_string(errc::queue_full))
    .text("queue", full_queue_of(command, reply))
    .end_object();
  http_response response{status_of(errc::queue_full), out.take(), {}};
  add_retry_after(response, errc::queue_full);
  return response;
}

std::optional<json_value> payload_of(const fields& item, push_form form) {
  auto payload = item.any("payload");
  if (!payload && form == push_form::in_transaction)
    payload = item.any("data");
  return payload;
}

/// Totals instead of one result per message, for binary pushes that ask for
/// them.
http_response render_push_counts(const domain::command& command,
                                 const domain::reply& any_reply) {
  if (auto failure = std::get_if<error>(&any_reply))
    return render_error(*failure);
  auto& transaction = std::get<domain::transaction>(command);
  auto& reply = std::get<domain::transaction_reply>(any_reply);
  if (auto rejection = render_push_rejection(transaction, reply))
    return std::move(*rejection);
  bool aborted = reply.reason != domain::abort_reason::none;
  auto count = transaction.pushes.size();
  auto duplicate = static_cast<size_t>(
    std::count_if(reply.pushes.begin(), reply.pushes.end(),
                  [](auto& pushed) { return pushed.duplicate; }));
  json_writer out;
  out.begin_object()
    .number("count", count)
    .number("queued", aborted ? 0 : count - duplicate)
    .number("duplicate", duplicate)
    .number("error", aborted ? count : 0)
    .end_object();
  return {201, out.take(), {}};
}

parsed<domain::transaction> parse_binary_push(const request_context& request,
                                              const limits& bounds,
                                              id_source& ids) {
  auto binary = TRY(read_binary_push(request, bounds, ids));
  if (binary.counts)
    request.renderer = &render_push_counts;
  auto out = new_transaction(domain::request_kind::push, request, ids);
  out.pushes = std::move(binary.pushes);
  return out;
}

parsed<domain::transaction> parse_push(const request_context& request,
                                       const limits& bounds, id_source& ids) {
  if (is_binary(request, binary_push))
    return parse_binary_push(request, bounds, ids);
  auto body = TRY(read_body(request));
  auto items = TRY(required_objects(body, "items"));
  TRY(count_items(request, items.size()));
  if (items.empty())
    return http_response{201, "[]", {}};
  auto out = new_transaction(domain::request_kind::push, request, ids);
  out.pushes.reserve(items.size());
  field_problem problem;
  for (size_t i = 0; i < items.size(); ++i) {
    read_push_item(items[i], {"items", i}, push_form::plain, request, bounds,
                   ids, out.pushes, problem);
    if (!problem.message.empty())
      return error_response(errc::bad_request, problem.message);
  }
  return out;
}

[[gnu::flatten]] http_response
render_push(const domain::transaction& command,
            const domain::transaction_reply& reply) {
  if (auto rejection = render_push_rejection(command, reply))
    return std::move(*rejection);
  bool aborted = reply.reason != domain::abort_reason::none ||
                 reply.pushes.size() != command.pushes.size();
  json_writer out{command.pushes.size() * 280 + 16};
  out.begin_array();
  for (size_t i = 0; i < command.pushes.size(); ++i) {
    const auto& item = command.pushes[i];
    out.begin_object().number("index", i);
    out.id("message_id",
           aborted ? item.message_id : reply.pushes[i].message_id);
    write_transaction_id(out, "transaction_id", item);
    write_transaction_id(out, "transactionId", item);
    out.text("queueName", item.queue);
    if (aborted)
      out.text("status", "error").text("error", abort_message(reply));
    else
      out.text("status", reply.pushes[i].duplicate ? "duplicate" : "queued")
        .number("offset", reply.pushes[i].offset);
    out.end_object();
  }
  out.end_array();
  return {201, out.take(), {}};
}

constexpr std::string_view push_schemas = R"(
PushItem = {
  queue: text
  payload: any
  partition?: text | null "the message's partition; Default if omitted"
  transactionId?: text | null "the deduplication key; defaults to the message id"
  traceId?: text | null
  messageUuid?: uuid | null
  headers?: Headers | null
}
Pushed = {
  index: int
  message_id?: uuid
  transaction_id: text
  transactionId: text
  queueName: text
  status: 'queued' | 'duplicate' | 'error' "whether the message was stored"
  offset?: int
  error?: text
}
PushError = {error: text, code?: text, queue?: text "the queue that is full"}
PushCounts = {count: int "items in the request", queued: int, duplicate: int,
  error: text | null}
)";

constexpr route push_routes[] = {
  {"POST",
   "/api/v1/push",
   access_level::write_only,
   scope_rule::command,
   handler<&parse_push, &render_push>,
   {.id = "push",
    .summary = "Appends messages to their partitions",
    .body = "{items: [PushItem]} or 'application/octet-stream'",
    .responses = "201: [Pushed] | PushCounts",
    .error_body = "PushError",
    .idempotency_key = true}},
};

} // namespace

void read_push_item(json_value item, const json_path& path, push_form form,
                    const request_context& request, const limits& bounds,
                    id_source& ids, std::vector<domain::push_item>& pushes,
                    field_problem& problem) {
  static const domain::slice empty_object = domain::slice::own("{}");
  fields in{item, path};
  auto& out = pushes.emplace_back();
  out.queue = in.required_view("queue");
  in.check_name("queue", out.queue, bounds.name_bytes_max);
  if (auto partition = in.optional_view("partition"))
    out.partition = *partition;
  in.check_name("partition", out.partition, bounds.name_bytes_max);
  out.message_id = ids.next();
  if (auto id = in.optional_view("transactionId"))
    out.transaction_id = *id;
  in.check_length("transactionId", out.transaction_id,
                  transaction_id_bytes_max);
  if (const auto given = in.optional_view("messageUuid")) {
    if (const auto id = parse_message_uuid(*given, out.transaction_id))
      out.message_id = *id;
    else
      in.fail("messageUuid", message_uuid_rule);
  }
  if (auto trace = in.any("traceId"))
    if (auto text = trace->text())
      out.trace_id = domain::parse_uuid(*text);
  if (auto payload = payload_of(in, form))
    out.payload = payload->raw_slice();
  else if (form == push_form::in_transaction)
    out.payload = empty_object;
  else
    in.fail("payload", "is required");
  if (auto value = in.any("headers")) {
    auto headers = read_headers(value, bounds);
    if (!headers.problem.empty())
      in.fail("headers", headers.problem);
    out.headers = std::move(headers.headers);
  }
  out.producer_sub = request.producer_sub;
  if (in.failed())
    problem = in.first_problem();
}

void write_transaction_id(json_writer& out, std::string_view name,
                          const domain::push_item& item) {
  if (item.has_generated_id())
    out.id(name, item.message_id);
  else
    out.text(name, item.transaction_id);
}

resource push_resource() {
  return {push_routes, push_schemas};
}

} // namespace queen::net
