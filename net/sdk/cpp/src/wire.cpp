#include "net/sdk/cpp/src/wire.hpp"

#include "net/sdk/cpp/base64.hpp"
#include "net/sdk/cpp/json_checks.hpp"
#include "net/sdk/cpp/src/error_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>

namespace queen::sdk {

std::string_view checked_text(std::string_view text) {
  if (!http::is_utf8(text))
    throw std::invalid_argument(
      fmt::format("the text \"{}\" is not valid UTF-8; encode binary data, for "
                  "example as base64",
                  with_valid_utf8(text.substr(0, 80))));
  return text;
}

std::string json_string(std::string_view text) {
  return http::quoted(checked_text(text));
}

object_builder& object_builder::json(std::string_view name,
                                     std::string_view value) {
  members_.append(members_.empty() ? "" : ",")
    .append(json_string(name))
    .append(":")
    .append(value);
  return *this;
}

object_builder& object_builder::optional_text(std::string_view name,
                                              std::string_view value) {
  return value.empty() ? *this : text(name, value);
}

object_builder& object_builder::number(std::string_view name,
                                       std::optional<int64_t> value) {
  return value ? json(name, std::to_string(*value)) : *this;
}

object_builder& object_builder::headers(const header_map& values) {
  object_builder object;
  for (auto& [name, value] : values)
    object.text(name, value);
  return values.empty() ? *this : json("headers", object.finish());
}

object_builder& object_builder::lifetime(const expiry& value) {
  return value.ttl() ? count("ttlSeconds", value.ttl())
                     : json("forever", "true");
}

std::string_view checked_json(std::string_view text) {
  if (!http::is_json(text))
    throw std::invalid_argument(
      "a payload or value is not JSON text; json_string() quotes a string");
  return text;
}

object_builder kv_operation(std::string_view op, const std::string& ns,
                            const std::string& key) {
  return object_builder{}.text("op", op).text("ns", ns).text("key", key);
}

object_builder ack_fields(const message& input, const ack_options& options) {
  constexpr std::array statuses{"completed", "failed", "retry", "dlq"};
  constexpr size_t error_bytes_max = 64U << 10U; // what a dead letter keeps
  constexpr milliseconds delay_max = std::chrono::hours{7 * 24};
  object_builder ack;
  ack.text("transactionId", input.transaction_id)
    .text("partitionId", input.partition_id)
    .optional_text("consumerGroup", input.group)
    .optional_text("leaseId", input.lease_id)
    .text("status", statuses.at(static_cast<size_t>(options.status)))
    .optional_text("error",
                   with_valid_utf8(options.error.substr(0, error_bytes_max)));
  if (options.delay)
    ack.number("delayMs",
               std::clamp(*options.delay, milliseconds{0}, delay_max).count());
  if (options.through)
    ack.json("through", "true");
  return ack;
}

static std::string_view checked_payload(const queue& target,
                                        std::string_view data) {
  checked_json(data);
  if (target.schema)
    target.schema(data);
  return data;
}

std::string push_item(const queue& target, const new_message& output) {
  return object_builder{}
    .text("queue", target.name)
    .optional_text("partition", output.partition)
    .optional_text("transactionId", output.transaction_id)
    .optional_text("traceId", output.trace_id)
    .headers(output.headers)
    .json("payload", checked_payload(target, output.data))
    .finish();
}

std::string timer_operation(std::string_view op, const queue& target,
                            const timer& entry) {
  return object_builder{}
    .text("op", op)
    .text("queue", target.name)
    .text("timerKey", entry.key)
    .optional_text("partition", entry.partition)
    .optional_text("txn", entry.transaction_id)
    .count("delayMs", entry.delay)
    .count("every", entry.every)
    .optional_text("cron", entry.cron)
    .optional_text("timeZone", entry.time_zone)
    .headers(entry.headers)
    // In base64, a JSON string stays a string.
    .text("payload", http::encode_base64(checked_payload(target, entry.data)))
    .finish();
}

std::string options_json(const queue_options& given) {
  object_builder options;
  options.count("leaseTime", given.lease_time)
    .number("retryLimit", given.retry_limit)
    .count("retryDelay", given.retry_delay)
    .number("deliveryLimit", given.delivery_limit)
    .count("dedupWindowSeconds", given.dedup_window)
    .count("idlePartitionSeconds", given.idle_partition_time)
    .count("retryDelayMax", given.retry_delay_max)
    .number("maxStoredBytes", given.max_stored_bytes);
  if (given.unordered)
    options.json("unordered", *given.unordered ? "true" : "false");
  for (auto& [name, value] : {std::pair{"retryBackoff", given.retry_backoff},
                              {"retryJitter", given.retry_jitter}}) {
    if (value && !std::isfinite(*value))
      throw std::invalid_argument(fmt::format("{} must be finite", name));
    if (value)
      options.json(name, fmt::to_string(*value));
  }
  for (auto& [name, value] : given.other)
    options.json(name, checked_json(value));
  return options.finish();
}

std::string configure_body(const queue& definition, const std::string& mode) {
  return object_builder{}
    .text("queue", definition.name)
    .optional_text("mode", mode)
    .json("options", options_json(definition.options))
    .finish();
}

const char* start_parameter(const std::string& from) {
  bool is_time =
    !from.empty() && std::isdigit(static_cast<unsigned char>(from[0])) != 0;
  return is_time ? "subscriptionFrom" : "subscriptionMode";
}

http::request pop_request(const std::string& queue_name,
                          const pop_options& options) {
  auto path = http::path({"/api/v1/pop/queue/", queue_name});
  if (!options.partition.empty())
    path += http::path({"/partition/", options.partition});
  http::query target{path};
  target.add("consumerGroup", options.group)
    .add("batch", options.batch)
    .add("partitions", options.partitions)
    .add(start_parameter(options.from), options.from)
    .add("where", options.where);
  if (options.lease)
    target.add("leaseSeconds", options.lease->count());
  if (options.wait.count() > 0)
    target.add("wait", "true").add("timeout", options.wait.count());
  http::request request{"GET", target};
  request.patience += options.wait;
  request.wait = options.wait;
  request.expected_member = "messages";
  return request;
}

http::request renew_request(const std::string& lease_id,
                            std::chrono::seconds length) {
  return {.method = "POST",
          .target = http::path({"/api/v1/lease/", lease_id, "/extend"}),
          .body = object_builder{}.number("seconds", length.count()).finish(),
          .expected_member = "success"};
}

http::request operations_request(const char* path,
                                 std::string_view operations) {
  return {.method = "POST",
          .target = path,
          .body = fmt::format(R"({{"operations":[{}]}})", operations),
          .expected_member = "results"};
}

http::request transaction_request(std::string body) {
  return {.method = "POST",
          .target = "/api/v1/transaction",
          .body = std::move(body),
          .expected_member = "success"};
}

static bool is_error_code(json_view value) {
  auto code = value.string();
  return value.text().starts_with('"') && !code.empty() &&
         code.find_first_not_of("abcdefghijklmnopqrstuvwxyz_") == code.npos;
}

bool is_foreign(const http::request& request, const http::response& response) {
  if (response.status == 0 || response.status == 204 ||
      (response.good() && request.accepts_text))
    return false;
  if (!http::is_json(response.body))
    return true;
  json_view body{response.body};
  if (!response.good())
    return !is_error_code(body["code"]);
  return request.expected_member.empty()
           ? !body.is_object() && !body.is_array()
           : body[request.expected_member].is_absent();
}

http::failover::reaction reaction_to(const http::response& response) {
  if (response.status == 0)
    return http::failover::react_to(response.how, 0, "");
  if (response.good() && !response.is_foreign)
    return {};
  if (response.awaits_level)
    return {.next = http::failover::action::wait,
            .limit = http::failover::budget::outage};
  std::string code;
  if (!response.is_foreign && http::is_json(response.body)) {
    // A step's verdict has only a `reason`.
    const json_view body{response.body};
    code = body[is_error_code(body["code"]) ? "code" : "reason"].string();
  }
  return http::failover::react_to(http::attempt::end::answered, response.status,
                                  code);
}

bool is_transient(const http::response& response) {
  return reaction_to(response).next != http::failover::action::report;
}

bool has_unknown_outcome(const http::response& response) {
  return reaction_to(response).in_doubt;
}

bool is_rejection(const http::response& response, int status) {
  return response.status == status && !response.is_foreign;
}

error error_of(const http::response& response) {
  if (response.status == 0)
    return {0, "", response.why};
  auto body =
    http::is_json(response.body) ? json_view{response.body} : json_view{};
  auto first_of = [&](std::string_view preferred, std::string_view other) {
    return body[body[preferred].is_null() ? other : preferred].string();
  };
  auto text = first_of("detail", "error");
  if (text.empty())
    text = "unexpected response with status " + std::to_string(response.status);
  if (auto cause = body["kvReason"].string(); !cause.empty())
    text += " (" + cause + ")";
  return {response.status, first_of("reason", "code"), text};
}

bool is_queue_full(const http::response& response) {
  return is_rejection(response, 429) &&
         error_of(response).code() == "queue_full";
}

json_view body_of(const http::response& response) {
  if (!response.good() || response.is_foreign || response.body.empty())
    throw error_of(response);
  return json_view{response.body};
}

json_view only_result(const http::response& response) {
  auto results = body_of(response)["results"].elements();
  if (results.size() != 1)
    throw error_of(response);
  return results.front();
}

static message read_message(json_view object) {
  constexpr std::pair<std::string_view, std::string message::*> strings[] = {
    {"id", &message::id},
    {"transactionId", &message::transaction_id},
    {"queue", &message::queue},
    {"partition", &message::partition},
    {"partitionId", &message::partition_id},
    {"consumerGroup", &message::group},
    {"leaseId", &message::lease_id},
    {"createdAt", &message::created_at},
    {"tenant", &message::tenant},
    {"timeline", &message::timeline},
    {"traceId", &message::trace_id}};
  message input;
  json_view replay_of;
  // One pass: looking up each name would scan the payload again and again.
  for (auto& [name, value] : object.members()) {
    for (auto& [wire_name, member] : strings)
      if (name == wire_name)
        input.*member = value.string();
    if (name == "data")
      input.data = value.text();
    else if (name == "offset")
      input.offset = value.integer().value_or(0);
    else if (name == "deliveryAttempt")
      input.delivery_attempt = value.integer().value_or(1);
    else if (name == "retryCount")
      input.retry_count = value.integer();
    else if (name == "afterExpiry")
      input.after_expiry = value.is_true();
    else if (name == "replayOf")
      replay_of = value;
    else if (name == "headers")
      for (auto& [header, text] : value.members())
        input.headers[header] = text.string();
  }
  input.original_id = replay_of["messageId"].string();
  if (input.original_id.empty())
    input.original_id = input.id;
  input.original_transaction_id = replay_of["transactionId"].string();
  if (input.original_transaction_id.empty())
    input.original_transaction_id = input.transaction_id;
  return input;
}

std::vector<message> read_messages(json_view list) {
  std::vector<message> messages;
  for (auto object : list.elements())
    messages.push_back(read_message(object));
  return messages;
}

std::vector<message> read_messages(const http::response& response) {
  if (response.status == 204)
    return {};
  auto list = body_of(response)["messages"];
  if (!list.is_array())
    throw error_of(response);
  return read_messages(list);
}

} // namespace queen::sdk
