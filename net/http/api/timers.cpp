#include "net/http/api/timers.hpp"

#include "actors/domain/payloads.hpp"
#include "actors/query/timers.hpp"
#include "net/http/api/headers.hpp"
#include "net/http/api/recurrence.hpp"
#include "net/http/api/refusals.hpp"
#include "net/http/api/timer_ops.hpp"
#include "net/http/base64.hpp"

#include <algorithm>

namespace queen::net {

namespace {

rendered refused(unsigned status, std::string_view error,
                 std::string_view reason, std::string_view detail) {
  json_writer out;
  out.begin_object()
    .text("error", error)
    .text("reason", reason)
    .text("detail", detail)
    .text("code", error)
    .end_object();
  return {status, out.take(), {}};
}

rendered malformed(std::string_view reason, std::string_view detail) {
  return refused(400, "timers_bad_request", reason, detail);
}

domain::transaction empty_call(const http_call& call, id_source& ids) {
  domain::transaction out;
  out.request_id = ids.next();
  out.tenant = call.tenant;
  out.kind = domain::call_kind::timers;
  return out;
}

/// Here what a transaction would take as a verdict ends the call.
std::optional<rendered> over_ceiling(const std::vector<domain::timer_op>& ops,
                                     const limits& bounds) {
  for (size_t i = 0; i < ops.size(); ++i) {
    auto where = indexed("operations", i);
    if (ops[i].beyond_horizon)
      return refused(403, "timer_horizon_exceeded", "timer_horizon_exceeded",
                     where + " is due in more than " +
                       std::to_string(bounds.timer_horizon_s) + " seconds");
    if (ops[i].payload_too_large)
      return refused(413, "payload_too_large", "timers_payload_too_large",
                     where + ".payload has more than " +
                       std::to_string(bounds.timer_payload_bytes_max) +
                       " bytes");
  }
  return std::nullopt;
}

std::optional<rendered> read_path(const http_call& call, const limits& bounds,
                                  std::string& queue, std::string& key) {
  if (!call.path.empty())
    queue = call.path[0];
  if (call.path.size() > 1)
    key = call.path[1];
  for (const auto& [what, name] :
       {std::pair{"queue", &queue}, std::pair{"timerKey", &key}}) {
    auto wrong = path_problem(what, *name, bounds);
    if (!wrong.empty())
      return malformed("timers_bad_name", wrong);
  }
  return std::nullopt;
}

void write_timer(json_writer& out, const domain::timer_view& timer) {
  out.text("queue", timer.queue)
    .text("timerKey", timer.timer_key)
    .text("partition", timer.partition)
    .time("deliverAt", timer.deliver_at)
    .text("txn", timer.txn)
    .id("messageId", timer.message_id)
    .text("payload", to_base64(timer.payload))
    .boolean("payloadZstd", false)
    .boolean("encrypted", false);
  write_headers(out, timer.headers);
  out.null("producerSub")
    .number("attempts", timer.attempts)
    .boolean("claimed", false)
    .text_or_null("lastError", timer.last_error)
    .time("createdAt", timer.created_at)
    .time("updatedAt", timer.created_at);
  write_runs(out, timer.runs);
}

} // namespace

parsed<domain::transaction> parse_timers(const http_call& call,
                                         const limits& bounds, id_source& ids) {
  auto body = read_object(call);
  if (!body.problem.empty())
    return malformed("timers_bad_body", body.problem);
  auto list = read_objects(body.document->root(), "operations");
  if (!list.problem.empty())
    return malformed("timers_bad_body", list.problem);
  if (list.elements.empty())
    return malformed("timers_bad_body",
                     "operations must have 1 to 256 elements");
  auto out = empty_call(call, ids);
  if (auto wrong = read_timer_ops(list.elements, "operations", bounds, call.now,
                                  ids, out.timers))
    return malformed(wrong->reason, wrong->detail);
  if (auto answer = over_ceiling(out.timers, bounds))
    return std::move(*answer);
  return out;
}

rendered render_timers(const domain::transaction& asked,
                       const domain::transaction_reply& reply) {
  if (reply.reason != domain::refusal::none)
    return refused_operation(reply);
  json_writer out{64 + reply.timers.size() * 300};
  out.begin_object().key("results").begin_array();
  for (size_t i = 0; i < reply.timers.size(); ++i) {
    out.begin_object();
    write_timer_result(out, asked.timers[i], reply.timers[i]);
    out.end_object();
  }
  out.end_array().end_object();
  return {200, out.take(), {}};
}

parsed<domain::transaction> parse_timer_cancel(const http_call& call,
                                               const limits& bounds,
                                               id_source& ids) {
  domain::timer_op op;
  op.kind = domain::timer_op_kind::cancel;
  if (auto answer = read_path(call, bounds, op.queue, op.timer_key))
    return std::move(*answer);
  query_reader query{call.query};
  op.txn = query.text("txn").value_or(std::string{});
  if (op.txn.size() > transaction_id_bytes_max)
    query.fail("txn is longer than 65535 bytes");
  if (query.failed())
    return malformed("timers_bad_txn", query.problem());
  auto out = empty_call(call, ids);
  out.timers.push_back(std::move(op));
  return out;
}

parsed<domain::transaction>
parse_timer_fire(const http_call& call, const limits& bounds, id_source& ids) {
  domain::timer_op op;
  if (auto answer = read_path(call, bounds, op.queue, op.timer_key))
    return std::move(*answer);
  auto body = read_object(call);
  if (!body.problem.empty())
    return malformed("timers_bad_body", body.problem);
  auto fire = body.document->root().present("fire");
  if (!fire || fire->boolean() != true)
    return malformed("timers_bad_body", "fire must be true");
  op.fire = op.by_hand = true;
  op.next_id = ids.next();
  auto out = empty_call(call, ids);
  out.timers.push_back(std::move(op));
  return out;
}

rendered render_timer_one(const domain::transaction& asked,
                          const domain::transaction_reply& reply) {
  // It was scheduled anew, or fired, while this call came.
  if (reply.reason == domain::refusal::internal && asked.timers.front().by_hand)
    return render_operation_error({errc::retry, reply.error});
  if (reply.reason != domain::refusal::none || reply.timers.empty())
    return refused_operation(reply);
  json_writer out;
  out.begin_object();
  const auto& op = asked.timers.front();
  // The only push of such a call is the fired timer's message.
  if (!reply.pushes.empty() && reply.pushes.front().duplicate)
    out.boolean("ok", false)
      .text("status", "duplicate")
      .text("queue", op.queue)
      .text("timerKey", op.timer_key)
      .text("txn", reply.timers.front().txn);
  else
    write_timer_result(out, op, reply.timers.front());
  out.end_object();
  return {200, out.take(), {}};
}

parsed<domain::peek_timer> parse_timer_peek(const http_call& call,
                                            const limits& bounds) {
  domain::peek_timer out;
  out.tenant = call.tenant;
  if (auto answer = read_path(call, bounds, out.queue, out.timer_key))
    return std::move(*answer);
  return out;
}

rendered render_timer_peek(const domain::peek_timer_reply& reply) {
  if (!reply.timer)
    return {200, R"({"found":false})", {}};
  json_writer out{512 + reply.timer->payload.size() * 4 / 3};
  out.begin_object().boolean("found", true);
  write_timer(out, *reply.timer);
  out.end_object();
  return {200, out.take(), {}};
}

parsed<domain::list_timers> parse_timer_list(const http_call& call,
                                             const limits& bounds) {
  domain::list_timers out;
  out.tenant = call.tenant;
  std::string no_key;
  if (auto answer = read_path(call, bounds, out.queue, no_key))
    return std::move(*answer);
  query_reader query{call.query};
  if (auto mode = query.text("mode")) {
    if (*mode == "count")
      out.count_only = true;
    else if (*mode != "list")
      query.fail("mode must be list or count");
  }
  out.after = query.text("after").value_or(std::string{});
  out.prefix = query.text("prefix").value_or(std::string{});
  out.limit =
    static_cast<uint32_t>(query.integer("limit", 1, 1000).value_or(out.limit));
  if (query.failed())
    return malformed("timers_bad_query", query.problem());
  return out;
}

rendered render_timer_list(const domain::list_timers& asked,
                           const domain::list_timers_reply& reply) {
  json_writer out{256 + reply.rows.size() * 512};
  out.begin_object();
  if (asked.count_only) {
    out.number("count", reply.count).end_object();
    return {200, out.take(), {}};
  }
  out.key("rows").begin_array();
  for (const auto& row : reply.rows) {
    out.begin_object();
    write_timer(out, row);
    out.end_object();
  }
  out.end_array()
    .boolean("truncated", reply.truncated)
    .text_or_null("nextAfter", reply.next_after)
    .end_object();
  return {200, out.take(), {}};
}

parsed<look> list_all_timers(const http_call& call) {
  query_reader in{call.query};
  actors::browse::timer_filter filter;
  filter.failed = in.boolean("failed").value_or(false);
  filter.limit =
    static_cast<size_t>(in.integer("limit", 1, 1000).value_or(100));
  if (auto after = in.text("after")) {
    std::replace(after->begin(), after->end(), ' ', '+'); // not encoded
    auto place = from_base64(*after);
    if (!place)
      in.fail("after must be the nextAfter of the page before");
    filter.after = place.value_or("");
  }
  if (in.failed())
    return malformed("timers_bad_query", in.problem());
  return [tenant = call.tenant, filter](const persistence::store& rows,
                                        domain::time_us) {
    auto page = actors::browse::timers_of(rows, tenant, filter);
    json_writer out{256 + page.timers.size() * 700};
    out.begin_object().key("rows").begin_array();
    for (auto& timer : page.timers) {
      domain::timer_view view;
      view.queue = timer.queue;
      view.timer_key = timer.timer_key;
      view.partition = timer.partition;
      view.txn = timer.txn;
      view.message_id = timer.message_id;
      view.deliver_at = timer.deliver_at;
      view.created_at = timer.created_at;
      view.payload = timer.payload.view;
      if (domain::open_payload(view.payload, rows.payload_key) ==
          domain::payload_state::closed)
        return render_error({errc::internal,
                             "cannot decrypt the payload of a timer: "
                             "QUEEN_ENCRYPTION_KEY is missing or wrong"});
      view.attempts = timer.attempts;
      view.last_error = timer.last_error;
      view.headers = timer.headers;
      view.runs = timer.runs;
      out.begin_object();
      write_timer(out, view);
      out.end_object();
    }
    out.end_array()
      .boolean("truncated", !page.next.empty())
      .text_or_null("nextAfter", to_base64(page.next))
      .end_object();
    return rendered{200, out.take(), {}};
  };
}

} // namespace queen::net
