#include "net/api/messages/transaction.hpp"

#include "actors/domain/decryption_error.hpp"
#include "net/api/abort_reasons.hpp"
#include "net/api/kv/operations.hpp"
#include "net/api/messages/binary.hpp"
#include "net/api/messages/push.hpp"
#include "net/api/messages/transaction_body.hpp"
#include "net/api/route.hpp"
#include "net/api/timers/operations.hpp"
#include "net/metrics/operation_names.hpp"

#include <algorithm>

namespace queen::net {

namespace {

constexpr std::string_view rolled_back = "transaction rolled back";

/// Existing clients detect a rollback by this suffix.
std::string rollback_text(std::string_view message) {
  std::string out{message};
  if (!out.ends_with(rolled_back))
    out.append(out.empty() ? "" : "; ").append(rolled_back);
  return out;
}

void begin_failure(json_writer& out, const domain::uuid& id,
                   std::string_view reason, std::string_view message) {
  out.begin_object()
    .id("transactionId", id)
    .boolean("success", false)
    .text("reason", reason)
    .text("error", message);
}

void end_failure(json_writer& out) {
  out.key("results").begin_array().end_array().end_object();
}

http_response render_problem(const domain::uuid& id,
                             const transaction_problem& problem) {
  json_writer out;
  if (problem.failed_index) {
    begin_failure(out, id, problem.reason, rollback_text(problem.message));
    out.number("failedIndex", *problem.failed_index);
  } else {
    begin_failure(out, id, problem.reason, problem.message);
    out.text("code", problem.reason);
  }
  end_failure(out);
  return {problem.status, out.take(), {}};
}

void write_rollback(json_writer& out, const domain::transaction& command,
                    const domain::transaction_reply& reply) {
  begin_failure(out, command.request_id, to_string(reply.reason),
                rollback_text(abort_message(reply)));
  if (reply.reason == domain::abort_reason::kv_precondition)
    out.boolean("ok", false)
      .number("failedIndex",
              command.acks.size() + command.pushes.size() + reply.failed_kv)
      .text("kvReason", to_string(reply.lost.reason))
      .number("version", reply.lost.version)
      .raw("value", reply.lost.value);
  else if (reply.failed_index)
    out.number("failedIndex", *reply.failed_index);
  if (reply.reason == domain::abort_reason::queue_full)
    out.text("code", to_string(errc::queue_full))
      .text("queue", full_queue_of(command, reply));
  end_failure(out);
}

size_t expected_bytes(const domain::transaction& command,
                      const domain::transaction_reply& reply) {
  size_t bytes = 256 + command.acks.size() * 160 + command.pushes.size() * 260 +
                 command.timers.size() * 300;
  for (const auto& result : reply.kv)
    bytes += 160 + result.key.size() + result.value.size();
  return bytes;
}

[[gnu::flatten]] void write_ack(json_writer& out, const domain::ack_item& item,
                                const domain::ack_result& result) {
  out.members(R"("type":"ack")")
    .boolean("success", result.success)
    .text("transactionId", item.transaction_id)
    .text_or_null("error", result.error)
    .boolean("dlq", result.dlq)
    .number("alsoCompleted", result.also_completed);
}

[[gnu::flatten]] void write_push(json_writer& out,
                                 const domain::push_item& item,
                                 const domain::push_result& result) {
  out.members(R"("type":"push","success":true)");
  if (result.duplicate)
    out.boolean("duplicate", true);
  write_transaction_id(out, "transactionId", item);
  out.id("messageId", result.message_id)
    .text("queueName", item.queue)
    .number("offset", result.offset);
}

http_response render_votes(const domain::transaction& command,
                           const domain::transaction_reply& reply) {
  using domain::abort_reason;
  json_writer out;
  out.begin_object()
    .id("transactionId", command.request_id)
    .boolean("success", reply.reason == abort_reason::none)
    .boolean("explain", true);
  if (reply.reason != abort_reason::none)
    out.text("reason", to_string(reply.reason))
      .text("error", rollback_text(abort_message(reply)));
  out.key("votes").begin_array();
  for (auto& vote : reply.votes)
    out.begin_object()
      .text("actor", vote.actor)
      .text("kind", vote.kind)
      .text("vote", vote.reason == abort_reason::none ? "yes" : "no")
      .text_or_null("reason", to_string(vote.reason))
      .number("tookUs", static_cast<uint64_t>(vote.took_us))
      .end_object();
  out.end_array().key("results").begin_array().end_array().end_object();
  return {200, out.take(), {}};
}

// A write omits its key, and the value that the client has sent itself.
void write_short_kv_result(json_writer& out, const domain::kv_result& result) {
  using domain::kv_op_kind;
  if (result.kind == kv_op_kind::get || result.kind == kv_op_kind::get_many)
    return write_kv_result(out, result);
  out.text("op", name_of(result.kind)).boolean("applied", result.applied);
  if (result.reason != domain::kv_reason::none)
    out.text("reason", to_string(result.reason));
  if (!result.applied || result.kind == kv_op_kind::incr)
    out.raw("value", result.value);
  out.number("version", result.version);
  if (result.applied && result.kind != kv_op_kind::erase &&
      result.kind != kv_op_kind::check)
    out.time("expiresAt", result.expires_at);
}

/// Writes the KV and timer results, numbered from `index`.
void write_state_results(json_writer& out, const domain::transaction& command,
                         const domain::transaction_reply& reply, size_t index) {
  for (size_t i = 0; i < reply.kv.size(); ++i) {
    out.begin_object()
      .number("index", index++)
      .text("type", "kv")
      .number("opIndex", i);
    if (command.short_reply)
      write_short_kv_result(out, reply.kv[i]);
    else
      write_kv_result(out, reply.kv[i]);
    out.end_object();
  }
  for (size_t i = 0; i < reply.timers.size(); ++i) {
    out.begin_object()
      .number("index", index++)
      .text("type", "timer")
      .number("opIndex", i);
    if (command.short_reply)
      write_short_timer_result(out, reply.timers[i]);
    else
      write_timer_result(out, command.timers[i], reply.timers[i]);
    out.end_object();
  }
}

http_response render_transaction(const domain::transaction& command,
                                 const domain::transaction_reply& reply) {
  if (command.explain)
    return render_votes(command, reply);
  if (reply.reason != domain::abort_reason::none || command.short_reply) {
    json_writer out;
    write_short_result(out, command, reply);
    http_response response{200, out.take(), {}};
    if (reply.reason == domain::abort_reason::queue_full) {
      response.status = status_of(errc::queue_full);
      add_retry_after(response, errc::queue_full);
    }
    return response;
  }
  json_writer out{expected_bytes(command, reply)};
  out.begin_object()
    .id("transactionId", command.request_id)
    .boolean("success", true)
    .key("results")
    .begin_array();
  size_t index = 0;
  for (size_t i = 0; i < reply.acks.size(); ++i) {
    out.begin_object().number("index", index++);
    write_ack(out, command.acks[i], reply.acks[i]);
    out.end_object();
  }
  for (size_t i = 0; i < reply.pushes.size(); ++i) {
    out.begin_object().number("index", index++);
    write_push(out, command.pushes[i], reply.pushes[i]);
    out.end_object();
  }
  write_state_results(out, command, reply, index);
  out.end_array().end_object();
  return {200, out.take(), {}};
}

/// Clients branch on a closed set of reasons, which is smaller than the set of
/// error codes.
std::string_view reason_of(errc code) {
  for (auto known :
       {errc::payload_too_large, errc::idempotency_key_reused,
        errc::cluster_version, errc::overloaded, errc::internal, errc::retry,
        errc::no_leader, errc::timeout, errc::storage_full, errc::scope_denied,
        errc::queue_missing})
    if (code == known)
      return to_string(code);
  return status_of(code) < 500 ? "bad_request" : "retry";
}

/// Renders an error that prevented a decision. `code` equals `reason`.
http_response render_transaction_error(const domain::uuid& transaction_id,
                                       const error& reason) {
  // An internal error is reported as a rollback, with status 200, because
  // nothing was written. A missing key is an outage, and may hide the stored
  // reply of a commit.
  bool internal =
    reason.code == errc::internal && !domain::is_decryption_error(reason);
  unsigned status = internal ? 200 : status_of(reason.code);
  auto word = reason_of(reason.code);
  json_writer out;
  begin_failure(out, transaction_id, word,
                reason.detail.empty() ? meaning(reason.code)
                                      : std::string_view{reason.detail});
  if (status != 200)
    out.text("code", word);
  end_failure(out);
  http_response response{status, out.take(), {}};
  add_retry_after(response, reason.code);
  return response;
}

/// For a binary request that asks for totals instead of ack and push results.
http_response render_transaction_counts(const domain::command& command,
                                        const domain::reply& any_reply) {
  auto& transaction = std::get<domain::transaction>(command);
  if (auto failure = std::get_if<error>(&any_reply))
    return render_transaction_error(transaction.request_id, *failure);
  auto& reply = std::get<domain::transaction_reply>(any_reply);
  if (transaction.explain || transaction.short_reply ||
      reply.reason != domain::abort_reason::none)
    return render_transaction(transaction, reply);
  auto duplicate = static_cast<size_t>(
    std::count_if(reply.pushes.begin(), reply.pushes.end(),
                  [](auto& pushed) { return pushed.duplicate; }));
  json_writer out;
  out.begin_object()
    .id("transactionId", transaction.request_id)
    .boolean("success", true)
    .number("pushed", reply.pushes.size() - duplicate)
    .number("duplicate", duplicate)
    .number("acked", reply.acks.size())
    .key("results")
    .begin_array();
  write_state_results(out, transaction, reply, 0);
  out.end_array().end_object();
  return {200, out.take(), {}};
}

transaction_problem problem_of(const error& failure) {
  return {failure.code == errc::payload_too_large ? "payload_too_large"
                                                  : "bad_request",
          failure.detail, status_of(failure.code)};
}

parsed<domain::transaction>
parse_json_transaction(const request_context& request, const limits& bounds,
                       id_source& ids, const result<json_value>& body,
                       std::vector<domain::push_item> binary_pushes = {}) {
  domain::transaction command;
  command.request_id = ids.next();
  command.tenant = request.tenant;
  query_reader query{request.query};
  command.explain = query.boolean("explain").value_or(false);
  if (query.failed())
    return render_problem(command.request_id, {"bad_request", query.problem()});
  if (!body)
    return render_problem(command.request_id,
                          {"bad_request", body.reason().detail});
  if (auto problem = read_transaction_body(*body, request, bounds, ids, command,
                                           std::move(binary_pushes)))
    return render_problem(command.request_id, *problem);
  auto answer = body->present("answer");
  command.short_reply = answer && answer->text() == "short";
  if (answer && !command.short_reply && refuses_unused(request))
    return render_problem(
      command.request_id,
      {"bad_request", "answer must be short, or be omitted"});
  return command;
}

parsed<domain::transaction> parse_transaction(const request_context& request,
                                              const limits& bounds,
                                              id_source& ids) {
  if (!is_binary(request, binary_transaction))
    return parse_json_transaction(request, bounds, ids, read_body(request));
  auto binary = read_binary_transaction(request, bounds, ids);
  if (!binary)
    return render_problem(ids.next(), problem_of(binary.reason()));
  if (binary->counts)
    request.renderer = &render_transaction_counts;
  if (binary->head.empty())
    binary->head = "{}";
  const auto head = read_json_part(
    request, std::make_shared<const std::string>(std::move(binary->head)));
  return parse_json_transaction(request, bounds, ids, head,
                                std::move(binary->pushes));
}

http_response render_any_transaction(const domain::command& command,
                                     const domain::reply& reply) {
  const auto& transaction = std::get<domain::transaction>(command);
  if (auto failure = std::get_if<error>(&reply))
    return render_transaction_error(transaction.request_id, *failure);
  return render_transaction(transaction,
                            std::get<domain::transaction_reply>(reply));
}

http_response reject_transaction(const error& failure, id_source& ids) {
  return render_transaction_error(ids.next(), failure);
}

constexpr std::string_view transaction_schemas = R"(
Transaction = {
  operations?: [Step] | null "pushes and acks"
  requiredLeases?: [text] | null "the transaction rolls back unless all of these leases are live"
  kv?: [KvOperation] | null "at most 64 operations and 256 keys"
  timers?: [TimerOperation] | null "timers to set or cancel, at most 256"
  strict?: bool | null "true: an ack without effect also rolls back a transaction that has only acks"
  answer?: text | null "short: counts instead of the results of acks and pushes, and no echo of written values"
}
Step = {
  type: 'push' | 'ack'
  items?: [PushItem] "the messages of a push; a single message's fields may appear here instead"
  queue?: text
  partition?: text | null "the message's partition; Default if omitted"
  payload?: any
  data?: any "alias of payload"
  transactionId?: text | null "identifies the pushed or acked message"
  traceId?: text | null
  messageUuid?: uuid | null
  headers?: Headers | null
  partitionId?: text
  consumerGroup?: text | null
  leaseId?: text | null
  status?: text | null "of an ack: completed (default), failed, retry or dlq"
  error?: any "an ack's error text, stored with the dead letter"
  delayMs?: 0..604800000 | null
  through?: bool | null "the ack also completes the unfinished messages before its own"
}
StepResult = {
  index: int
  type: 'ack' | 'push' | 'kv' | 'timer'
  success?: bool
  transactionId?: text
  error?: text | null
  dlq?: bool
  noop?: bool
  alsoCompleted?: int
  leaseReleased?: bool
  duplicate?: bool "whether the pushed item was a duplicate"
  messageId?: uuid
  queueName?: text
  offset?: int
  opIndex?: int
  op?: text
  applied?: bool
  reason?: text
  key?: text
  found?: bool
  value?: any
  version?: int
  expiresAt?: time | null
  updatedAt?: time | null
  rows?: [KvRow] "the keys that were found"
  missing?: [text]
  ok?: bool
  status?: text "the outcome of the timer operation"
  queue?: text
  timerKey?: text
  txn?: text | null
  deliverAt?: time
}
Verdict = {
  transactionId: uuid "the transaction's id"
  success: bool
  reason?: text "why the transaction rolled back; one of a closed set"
  error?: text
  code?: text "queue_full, in the result of a step"
  queue?: text "the queue that is full"
  results: [StepResult]
  ok?: bool
  acked?: int "in a short response, like the other counts"
  alsoCompleted?: int
  deadLettered?: int
  pushed?: int
  duplicate?: int
  replayed?: bool "a step that had committed before under its idempotency key"
  failedIndex?: int "the operation that caused the rollback, counting acks, pushed items, KV operations and timers"
  kvReason?: 'exists' | 'absent' | 'version' | 'limit' | 'type'
  version?: int
  value?: any
  explain?: bool
  votes?: [{actor: text, kind: text, vote: 'yes' | 'no', reason: text | null, tookUs: int}]
}
TransactionError = {
  transactionId?: uuid "the transaction's id"
  success?: bool
  reason?: text
  code?: text
  error: text
  queue?: text "the queue that is full"
  failedIndex?: int
  results?: [any]
}
)";

constexpr route transaction_routes[] = {
  {"POST",
   "/api/v1/transaction",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_transaction, &render_any_transaction, &reject_transaction>,
   {.id = "commit",
    .summary = "Commits acks, pushes, KV writes and timers atomically",
    .query =
      R"({explain?: bool "collects every participant's vote and writes nothing"})",
    .body = "Transaction or 'application/octet-stream'",
    .responses = "200: Verdict",
    .error_body = "TransactionError",
    .idempotency_key = true}},
};

} // namespace

void write_short_result(json_writer& out, const domain::transaction& command,
                        const domain::transaction_reply& reply) {
  if (reply.reason != domain::abort_reason::none)
    return write_rollback(out, command, reply);
  const auto& first_id = reply.first_request_id;
  const bool replayed = !first_id.nil() && first_id != command.request_id;
  out.begin_object()
    .id("transactionId", replayed ? first_id : command.request_id)
    .boolean("success", true);
  if (replayed)
    out.boolean("replayed", true);
  const auto& counts = reply.counts.value();
  out.number("acked", counts.acked)
    .number("alsoCompleted", counts.also_completed)
    .number("deadLettered", counts.dead_lettered)
    .number("pushed", counts.pushed)
    .number("duplicate", counts.duplicate)
    .key("results")
    .begin_array();
  write_state_results(out, command, reply,
                      command.acks.size() + command.pushes.size());
  out.end_array().end_object();
}

void write_step_error(json_writer& out, const domain::transaction& command,
                      const error& failure) {
  begin_failure(out, command.request_id, reason_of(failure.code),
                failure.detail.empty() ? meaning(failure.code)
                                       : std::string_view{failure.detail});
  end_failure(out);
}

resource transaction_resource() {
  return {transaction_routes, transaction_schemas};
}

} // namespace queen::net
