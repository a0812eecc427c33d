#include "net/api/messages/ack.hpp"

#include "actors/domain/ack_rejections.hpp"
#include "actors/domain/feature_levels.hpp"
#include "config/json/json_text.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/abort_reasons.hpp"
#include "net/api/route.hpp"

#include <charconv>

namespace queen::net {

namespace {

std::optional<domain::ack_status> status_named(std::string_view word) {
  using enum domain::ack_status;
  static constexpr std::pair<std::string_view, domain::ack_status> names[] = {
    {"completed", completed},
    {"success", completed},
    {"acked", completed},
    {"ok", completed},
    {"failed", failed},
    {"retry", retry},
    {"dlq", dlq}};
  for (const auto& [name, status] : names)
    if (equals_ignore_case(word, name))
      return status;
  return std::nullopt;
}

/// An unknown status counts as a failure, so that a client's typo cannot lose a
/// message.
domain::ack_status read_ack_status(fields& in) {
  const auto word = in.optional_text("status");
  return word ? status_named(*word).value_or(domain::ack_status::failed)
              : domain::ack_status::completed;
}

/// An ack accepts these, so that a client can send a popped message back whole.
constexpr std::string_view popped_message_fields[] = {
  "id",          "traceId",         "data",       "headers",
  "producerSub", "createdAt",       "partition",  "queue",
  "offset",      "deliveryAttempt", "retryCount", "afterExpiry",
  "replayOf",    "tenant",          "timeline",   "cursorEpoch"};

// The longest error text that a dead letter stores.
constexpr size_t error_bytes_max = 65536;

/// Truncates at a character boundary.
void truncate_utf8(std::string& text, size_t bytes_max) {
  if (text.size() <= bytes_max)
    return;
  while (bytes_max > 0 && (text[bytes_max] & 0xC0) == 0x80)
    --bytes_max;
  text.resize(bytes_max);
}

/// A delay applies only to statuses that cause redelivery.
void read_ack_delay(fields& in, domain::ack_item& out) {
  constexpr int64_t week_ms = 7ll * 86400 * 1000;
  auto delay = in.optional_integer("delayMs", 0, week_ms);
  if (delay && (out.status == domain::ack_status::failed ||
                out.status == domain::ack_status::retry))
    out.delay_ms = static_cast<uint32_t>(*delay);
}

/// Returns 0 for an invalid id, which is then reported as an unknown partition,
/// not as a bad request.
domain::partition_id parse_partition_id(std::string_view text) {
  domain::partition_id id = 0;
  const char* end = text.data() + text.size();
  auto [stop, code] = std::from_chars(text.data(), end, id);
  bool canonical = code == std::errc{} && stop == end && text[0] != '0';
  return canonical ? id : 0;
}

/// For `"answer":"counts"`: totals instead of one result per ack.
http_response render_ack_counts(const domain::command& command,
                                const domain::reply& any_reply) {
  if (auto failure = std::get_if<error>(&any_reply))
    return render_error(*failure);
  auto& acks = std::get<domain::transaction>(command).acks;
  auto reply = std::get_if<domain::transaction_reply>(&any_reply);
  if (!reply || reply->reason == domain::abort_reason::internal)
    return error_response(errc::internal,
                          "the broker returned no result for the acks");
  bool committed = reply->reason == domain::abort_reason::none &&
                   reply->acks.size() == acks.size();
  uint64_t succeeded = 0, also_completed = 0;
  std::string_view first_error =
    committed ? std::string_view{} : abort_message(*reply);
  for (size_t i = 0; committed && i < acks.size(); ++i) {
    succeeded += reply->acks[i].success;
    also_completed += reply->acks[i].also_completed;
    if (!reply->acks[i].success && first_error.empty())
      first_error = reply->acks[i].error;
  }
  json_writer out;
  out.begin_object()
    .number("count", acks.size())
    .number("success", succeeded)
    .number("failed", acks.size() - succeeded)
    .number("alsoCompleted", also_completed)
    .text_or_null("error", first_error);
  if (succeeded != acks.size())
    out.text("code", committed ? domain::ack_rejection::code_of(first_error)
                               : to_string(reply->reason));
  out.end_object();
  return {200, out.take(), {}};
}

void read_response_format(fields& in, const request_context& request) {
  auto format = in.optional_text("answer").value_or("list");
  if (format == "counts")
    request.renderer = &render_ack_counts;
  else if (format != "list")
    in.fail("answer", "must be list or counts");
}

parsed<domain::transaction> parse_ack(const request_context& request,
                                      const limits& bounds, id_source& ids) {
  auto body = TRY(read_body(request));
  auto out = new_transaction(domain::request_kind::ack, request, ids);
  field_problem problem;
  read_ack(body, {}, domain::queue_mode_group, request.level, bounds, out.acks,
           problem);
  fields top{body, {}};
  read_response_format(top, request);
  if (problem.message.empty() && top.failed())
    problem = top.first_problem();
  if (!problem.message.empty())
    return error_response(errc::bad_request, problem.message);
  return out;
}

parsed<domain::transaction> parse_ack_batch(const request_context& request,
                                            const limits& bounds,
                                            id_source& ids) {
  auto body = TRY(read_body(request));
  auto items = TRY(required_objects(body, "acknowledgments"));
  TRY(count_items(request, items.size()));
  fields top{body, {}};
  read_response_format(top, request);
  auto group = top.optional_text("consumerGroup").value_or(std::string{});
  TRY(top.status());
  if (group.empty())
    group = domain::queue_mode_group;
  if (items.empty() && request.renderer)
    return render_ack_counts(domain::transaction{},
                             domain::transaction_reply{});
  if (items.empty())
    return http_response{200, "[]", {}};
  auto out = new_transaction(domain::request_kind::ack, request, ids);
  out.acks.reserve(items.size());
  field_problem problem;
  for (size_t i = 0; i < items.size(); ++i) {
    read_ack(items[i], {"acknowledgments", i}, group, request.level, bounds,
             out.acks, problem);
    if (!problem.message.empty())
      return error_response(errc::bad_request, problem.message);
  }
  return out;
}

[[gnu::flatten]] http_response
render_ack(const domain::transaction& command,
           const domain::transaction_reply& reply) {
  if (reply.reason == domain::abort_reason::internal)
    return render_abort(reply);
  // If the whole request was aborted (entry too large), every ack failed.
  domain::ack_result aborted;
  aborted.error = abort_message(reply);
  bool committed = reply.reason == domain::abort_reason::none &&
                   reply.acks.size() == command.acks.size();
  json_writer out{command.acks.size() * 160 + 16};
  out.begin_array();
  for (size_t i = 0; i < command.acks.size(); ++i) {
    const auto& result = committed ? reply.acks[i] : aborted;
    out.begin_object()
      .number("index", i)
      .text("transactionId", command.acks[i].transaction_id)
      .boolean("success", result.success)
      .text_or_null("error", result.error);
    if (!result.success)
      out.text("code", committed ? domain::ack_rejection::code_of(result.error)
                                 : to_string(reply.reason));
    out.boolean("leaseReleased", result.lease_released)
      .boolean("dlq", result.dlq)
      .boolean("noop", result.noop)
      .number("alsoCompleted", result.also_completed)
      .end_object();
  }
  out.end_array();
  return {200, out.take(), {}};
}

constexpr std::string_view ack_schemas = R"(
Ack = {
  transactionId: text
  partitionId: text
  consumerGroup?: text | null
  leaseId?: text | null
  status?: text | null "completed (default), failed, retry or dlq"
  error?: any "error text, stored with the dead letter"
  delayMs?: 0..604800000 | null "delay before redelivery"
  through?: bool | null "also completes the unfinished messages before this one in its partition"
  answer?: 'list' | 'counts'
}
Acked = {
  index: int
  transactionId: text
  success: bool
  error: text | null
  leaseReleased: bool
  dlq: bool
  noop: bool
  alsoCompleted: int "earlier messages that `through` completed"
  code?: text "why the ack was rejected: invalid_lease, wrong_group, not_in_batch, earlier_unfinished, behind_failure, already_committed, unresolvable, unknown_partition"
}
AckCounts = {count: int "acks in the request", success: int "accepted acks",
  failed: int "rejected acks", alsoCompleted: int, error: text | null,
  code?: text}
)";

constexpr route ack_routes[] = {
  {"POST",
   "/api/v1/ack",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_ack, &render_ack>,
   {.id = "ack",
    .summary = "Acknowledges a message",
    .body = "Ack",
    .responses = "200: [Acked] | AckCounts",
    .idempotency_key = true}},
  {"POST",
   "/api/v1/ack/batch",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_ack_batch, &render_ack>,
   {.id = "ackBatch",
    .summary = "Acknowledges several messages",
    .body = R"({
     acknowledgments: [Ack]
     consumerGroup?: text | null "the default for acks that name no group"
     answer?: 'list' | 'counts'})",
    .responses = "200: [Acked] | AckCounts",
    .idempotency_key = true}},
};

} // namespace

void read_ack(json_value item, const json_path& path, std::string_view group,
              format_level level, const limits& bounds,
              std::vector<domain::ack_item>& acks, field_problem& problem) {
  fields in{item, path};
  auto& out = acks.emplace_back();
  out.transaction_id = std::string{in.required_view("transactionId")};
  if (out.transaction_id.empty())
    in.fail("transactionId", "must not be empty");
  in.check_length("transactionId", out.transaction_id,
                  transaction_id_bytes_max);
  const auto partition = in.required_view("partitionId");
  if (partition.empty())
    in.fail("partitionId", "must not be empty");
  out.partition = parse_partition_id(partition);
  const auto item_group = in.optional_view("consumerGroup").value_or("");
  out.group = item_group.empty() ? group : item_group;
  in.check_name("consumerGroup", out.group, bounds.name_bytes_max);
  if (auto lease = in.optional_view("leaseId"); lease && !lease->empty())
    out.lease_id.emplace(*lease);
  else if (lease && level >= feature::exact_effects)
    in.fail(
      "leaseId",
      "must not be empty; send the pop's, or omit it to ack without a lease");
  out.status = read_ack_status(in);
  // Below that level, every ack is cumulative.
  out.through = in.optional_boolean("through").value_or(false) &&
                level >= feature::exact_effects;
  read_ack_delay(in, out);
  if (in.any("error")) {
    out.error = in.lenient_text("error");
    truncate_utf8(out.error, error_bytes_max);
  }
  item.mark_read(popped_message_fields);
  if (in.failed())
    problem = in.first_problem();
}

bool has_unknown_status(json_value ack) {
  const auto status = ack.present("status");
  return status && !status_named(status->text().value_or(""));
}

resource ack_resource() {
  return {ack_routes, ack_schemas};
}

} // namespace queen::net
