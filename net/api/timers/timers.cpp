// Schedules, cancels, fires and lists timers.

#include "actors/query/timers.hpp"
#include "actors/domain/payloads.hpp"
#include "net/api/abort_reasons.hpp"
#include "net/api/messages/headers.hpp"
#include "net/api/route.hpp"
#include "net/api/scope.hpp"
#include "net/api/timers/operations.hpp"
#include "net/api/timers/recurrence.hpp"
#include "net/http/base64.hpp"

#include <algorithm>

namespace queen::net {

namespace {

http_response bad_timer_request(std::string_view reason,
                                std::string_view detail) {
  return operation_error(400, "timers_bad_request", reason, detail);
}

/// A transaction would roll back for these; this route returns an error.
std::optional<http_response>
check_timer_limits(const std::vector<domain::timer_op>& ops,
                   const limits& bounds) {
  for (size_t i = 0; i < ops.size(); ++i) {
    auto path = indexed("operations", i);
    if (ops[i].beyond_horizon)
      return operation_error(
        403, "timer_horizon_exceeded", "timer_horizon_exceeded",
        path + " is due in more than " +
          std::to_string(bounds.timer_horizon_s) + " seconds");
    if (ops[i].payload_too_large)
      return operation_error(
        413, "payload_too_large", "timers_payload_too_large",
        path + ".payload has more than " +
          std::to_string(bounds.timer_payload_bytes_max) + " bytes");
  }
  return std::nullopt;
}

std::optional<http_response> read_timer_path(const request_context& request,
                                             const limits& bounds,
                                             std::string& queue,
                                             std::string& key) {
  if (!request.path.empty())
    queue = request.path[0];
  if (request.path.size() > 1)
    key = request.path[1];
  for (const auto& [kind, name] :
       {std::pair{"queue", &queue}, std::pair{"timerKey", &key}}) {
    auto failure = path_name_problem(kind, *name, bounds);
    if (!failure.empty())
      return bad_timer_request("timers_bad_name", failure);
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
    .text_or_null("lastError", timer.last_error)
    .time("createdAt", timer.created_at)
    .time("updatedAt", timer.created_at);
  write_recurrence(out, timer.runs);
}

parsed<domain::transaction> parse_timers(const request_context& request,
                                         const limits& bounds, id_source& ids) {
  auto body = read_body(request);
  if (!body)
    return bad_timer_request("timers_bad_body", body.reason().detail);
  auto list = read_objects(*body, "operations");
  if (!list.problem.empty())
    return bad_timer_request("timers_bad_body", list.problem);
  if (list.elements.empty())
    return bad_timer_request("timers_bad_body",
                             "operations must have 1 to 256 elements");
  auto out = new_transaction(domain::request_kind::timers, request, ids);
  if (auto failure = read_timer_ops(list.elements, "operations", bounds,
                                    request, ids, out.timers))
    return failure->category == timer_error::kind::too_large
             ? operation_error(413, "payload_too_large", failure->reason,
                               failure->detail)
             : bad_timer_request(failure->reason, failure->detail);
  if (auto response = check_timer_limits(out.timers, bounds))
    return std::move(*response);
  return out;
}

http_response render_timers(const domain::transaction& command,
                            const domain::transaction_reply& reply) {
  if (reply.reason != domain::abort_reason::none)
    return render_operation_abort(reply);
  json_writer out{64 + reply.timers.size() * 300};
  out.begin_object().key("results").begin_array();
  for (size_t i = 0; i < reply.timers.size(); ++i) {
    out.begin_object();
    write_timer_result(out, command.timers[i], reply.timers[i]);
    out.end_object();
  }
  out.end_array().end_object();
  return {200, out.take(), {}};
}

parsed<domain::transaction> parse_timer_cancel(const request_context& request,
                                               const limits& bounds,
                                               id_source& ids) {
  domain::timer_op op;
  op.kind = domain::timer_op_kind::cancel;
  if (auto response = read_timer_path(request, bounds, op.queue, op.timer_key))
    return std::move(*response);
  query_reader query{request.query};
  op.txn = query.text("txn").value_or(std::string{});
  if (op.txn.size() > transaction_id_bytes_max)
    query.fail("txn is longer than 65535 bytes");
  if (query.failed())
    return bad_timer_request("timers_bad_txn", query.problem());
  auto out = new_transaction(domain::request_kind::timers, request, ids);
  out.timers.push_back(std::move(op));
  return out;
}

parsed<domain::transaction> parse_timer_fire(const request_context& request,
                                             const limits& bounds,
                                             id_source& ids) {
  domain::timer_op op;
  if (auto response = read_timer_path(request, bounds, op.queue, op.timer_key))
    return std::move(*response);
  auto body = read_body(request);
  if (!body)
    return bad_timer_request("timers_bad_body", body.reason().detail);
  auto fire = body->present("fire");
  if (!fire || fire->boolean() != true)
    return bad_timer_request("timers_bad_body", "fire must be true");
  op.fire = op.manual = true;
  op.next_id = ids.next();
  auto out = new_transaction(domain::request_kind::timers, request, ids);
  out.timers.push_back(std::move(op));
  return out;
}

http_response render_timer_one(const domain::transaction& command,
                               const domain::transaction_reply& reply) {
  // The timer was rescheduled or fired while this request was in flight.
  if (reply.reason == domain::abort_reason::internal &&
      command.timers.front().manual)
    return render_operation_error({errc::retry, reply.error});
  if (reply.reason != domain::abort_reason::none || reply.timers.empty())
    return render_operation_abort(reply);
  json_writer out;
  out.begin_object();
  const auto& op = command.timers.front();
  // The only push of such a command is the fired timer's message.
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

parsed<domain::peek_timer> parse_timer_peek(const request_context& request,
                                            const limits& bounds) {
  domain::peek_timer out;
  out.tenant = request.tenant;
  if (auto response =
        read_timer_path(request, bounds, out.queue, out.timer_key))
    return std::move(*response);
  return out;
}

http_response render_timer_peek(const domain::peek_timer_reply& reply) {
  if (!reply.timer)
    return {200, R"({"found":false})", {}};
  json_writer out{512 + reply.timer->payload.size() * 4 / 3};
  out.begin_object().boolean("found", true);
  write_timer(out, *reply.timer);
  out.end_object();
  return {200, out.take(), {}};
}

parsed<domain::list_timers> parse_timer_list(const request_context& request,
                                             const limits& bounds) {
  domain::list_timers out;
  out.tenant = request.tenant;
  std::string no_key;
  if (auto response = read_timer_path(request, bounds, out.queue, no_key))
    return std::move(*response);
  query_reader query{request.query};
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
    return bad_timer_request("timers_bad_query", query.problem());
  return out;
}

http_response render_timer_list(const domain::list_timers& command,
                                const domain::list_timers_reply& reply) {
  json_writer out{256 + reply.rows.size() * 512};
  out.begin_object();
  if (command.count_only) {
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

parsed<local_query> list_all_timers(const request_context& request) {
  query_reader in{request.query};
  actors::queries::timer_filter filter;
  filter.scope = scope_of(request);
  filter.failed = in.boolean("failed").value_or(false);
  filter.limit =
    static_cast<size_t>(in.integer("limit", 1, 1000).value_or(100));
  if (auto after = in.text("after")) {
    // A + that the client did not URL-encode arrives as a space.
    std::replace(after->begin(), after->end(), ' ', '+');
    auto cursor = from_base64(*after);
    if (!cursor)
      in.fail("after must be the nextAfter of the page before");
    filter.after = cursor.value_or("");
  }
  if (in.failed())
    return bad_timer_request("timers_bad_query", in.problem());
  return [tenant = request.tenant, filter](const persistence::store& store,
                                           domain::time_us) {
    auto page = actors::queries::timers_of(store, tenant, filter);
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
      if (domain::decrypt_payload(view.payload, store.payload_key) ==
          domain::payload_state::key_missing)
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
    return http_response{200, out.take(), {}};
  };
}

constexpr std::string_view timers_schemas = R"(
TimerOperation = {
  op: 'schedule' | 'reschedule' | 'ensure' | 'cancel' "ensure keeps the next run of a timer with the same rule"
  queue: text
  timerKey?: text
  key?: text "alias of timerKey"
  partition?: text | null "the message's partition; Default if omitted"
  delayMs?: int | null "required unless delaySeconds is given or the timer recurs"
  delaySeconds?: int | null "the delay before firing; alternative to delayMs"
  txn?: text | null "the future message's transactionId"
  messageUuid?: uuid | null
  dedupId?: uuid | null "a repeat within the queue's dedup window changes nothing"
  payload?: any "a string is base64; any other value is the payload itself"
  data?: any "alternative to payload that is never decoded"
  payloadZstd?: bool | null
  headers?: Headers | null
  every?: 1000.. | null "interval in milliseconds"
  cron?: text | null
  timeZone?: text | null
  until?: text | int | null "the latest time of a run"
  count?: 1.. | null "the maximum number of runs"
  catchUp?: 'one' | 'all' | 'none' | null
}
TimerResult = {
  ok: bool
  status: 'scheduled' | 'rescheduled' | 'kept' | 'cancelled' | 'fired' |
    'duplicate' | 'absent' "the outcome of the timer operation"
  duplicate?: bool "with a dedupId: nothing was scheduled, because the job is already in its queue"
  queue: text
  timerKey: text
  txn: text | null
  messageId?: uuid
  deliverAt?: time
}
Timer = {
  found?: bool "whether the timer exists"
  queue: text
  timerKey: text
  partition: text
  deliverAt: time
  txn: text
  messageId: uuid
  payload: text "the message's payload in base64"
  payloadZstd: bool
  encrypted: bool "always false"
  headers: Headers | null
  producerSub: text | null
  attempts: int "failed attempts to fire"
  lastError: text | null
  createdAt: time
  updatedAt: time
  every: int | null
  cron: text | null
  timeZone: text | null
  until: time | null "the latest time of a run"
  count: int | null "the maximum number of runs"
  catchUp: text | null
  run: int
}
TimerList = {rows: [Timer] "the timers on this page", truncated: bool,
  nextAfter: text | null}
)";

constexpr route timers_routes[] = {
  {"POST",
   "/api/v1/timers",
   access_level::write_only,
   scope_rule::command,
   handler<&parse_timers, &render_timers, &render_operation_error>,
   {.id = "timers",
    .summary = "Schedules and cancels timers",
    .body = "{operations: [TimerOperation]}",
    .responses = "200: {results: [TimerResult]}",
    .error_body = "OperationError",
    .idempotency_key = true}},
  {"GET",
   "/api/v1/timers",
   access_level::read_only,
   scope_rule::handler,
   handler<&list_all_timers>,
   {.id = "listAllTimers",
    .summary = "Lists the timers of all queues by due time",
    .query = R"({
     after?: text
     limit?: int "default 100, at most 1000"
     failed?: bool "only timers whose last attempt to fire failed"})",
    .responses = "200: TimerList"}},
  {"GET",
   "/api/v1/timers/:queue",
   access_level::read_only,
   scope_rule::command,
   handler<&parse_timer_list, &render_timer_list, &render_operation_error>,
   {.id = "listTimers",
    .summary = "Lists the timers of a queue by key",
    .query = R"({
     after?: text
     limit?: int "default 100, at most 1000"
     mode?: 'count' "count returns only the number of timers"
     prefix?: text "with mode=count"})",
    .responses = R"(200: TimerList | {count: int "matching timers"})",
    .error_body = "OperationError"}},
  {"GET",
   "/api/v1/timers/:queue/*timerKey",
   access_level::read_only,
   scope_rule::command,
   handler<&parse_timer_peek, &render_timer_peek, &render_operation_error>,
   {.id = "getTimer",
    .summary = "Returns one timer, or found: false",
    .responses = R"(200: Timer | {found: bool "whether the timer exists"})",
    .error_body = "OperationError"}},
  {"POST",
   "/api/v1/timers/:queue/*timerKey",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_timer_fire, &render_timer_one, &render_operation_error>,
   {.id = "fireTimer",
    .summary = "Fires a timer now",
    .body = "{fire: bool}",
    .responses = "200: TimerResult",
    .error_body = "OperationError",
    .idempotency_key = true}},
  {"DELETE",
   "/api/v1/timers/:queue/*timerKey",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_timer_cancel, &render_timer_one, &render_operation_error>,
   {.id = "cancelTimer",
    .summary = "Cancels a timer",
    .query = R"({
         txn?: text "echoed in the response if the timer is absent"})",
    .responses = "200: TimerResult",
    .error_body = "OperationError",
    .idempotency_key = true}},
};

} // namespace

resource timers_resource() {
  return {timers_routes, timers_schemas};
}

} // namespace queen::net
