#include "net/api/timers/operations.hpp"

#include "config/identity_patterns.hpp"
#include "config/json/json_text.hpp"
#include "net/api/messages/headers.hpp"
#include "net/api/messages/message_uuid.hpp"
#include "net/api/timers/recurrence.hpp"
#include "net/http/base64.hpp"
#include "net/http/zstd.hpp"

#include <cmath>

namespace queen::net {

namespace {

using domain::timer_op_kind;

constexpr size_t timer_ops_max = 256;

bool server_owned(std::string_view name) {
  static constexpr std::string_view names[] = {
    "producerSub", "messageId", "deliverAt", "attempts", "tenant"};
  for (auto owned : names)
    if (name == owned)
      return true;
  return !name.empty() && name[0] == '_';
}

/// Converts a decoded payload to JSON: unchanged if it is JSON already,
/// otherwise as a string.
std::string as_json(std::string bytes, std::string_view encoded) {
  if (is_json(bytes)) {
    auto text = domain::slice::own(std::move(bytes));
    // Trim the whitespace around the value.
    size_t from = text.view.find_first_not_of(" \t\r\n");
    size_t to = text.view.find_last_not_of(" \t\r\n");
    return std::string{text.view.substr(from, to - from + 1)};
  }
  std::string out;
  append_quoted(out, is_utf8(bytes) ? std::string_view{bytes} : encoded);
  return out;
}

/// Whether a producer's delayed push is named after another message, as when a
/// job schedules its next run. A step's own delayed push does not use `ensure`,
/// and an outbox row has a dedup id.
bool reuses_identity(const domain::timer_op& op) {
  return op.ensure && !op.recurs && op.dedup_id.nil() &&
         resembles_identity(op.txn) &&
         op.timer_key == op.partition + "/" + op.txn;
}

/// The ending tells the SDKs that the message's transaction id is only a name.
domain::uuid marked_as_named(domain::uuid id) {
  constexpr uint8_t ending[] = {0x6e, 0x61, 0x6d, 0x65};
  for (size_t i = 0; i < 4; ++i)
    id.bytes[12 + i] = ending[i];
  return id;
}

class timer_reader {
public:
  timer_reader(json_value object, std::string path, const limits& bounds,
               domain::time_us now)
    : object_(object), path_(std::move(path)), bounds_(bounds), now_(now) {}

  std::optional<timer_error> read(domain::timer_op& out, id_source& ids) {
    reject_server_owned();
    read_kind(out);
    read_names(out);
    if (auto txn = text("txn", "timers_bad_txn"))
      out.txn = std::move(*txn);
    if (out.txn.size() > transaction_id_bytes_max)
      reject("timers_bad_txn", "txn", "is longer than 65535 bytes");
    if (out.kind != timer_op_kind::cancel) {
      read_delay(out);
      read_schedule(out);
      read_payload(out);
      read_dedup_id(out);
      auto headers = read_headers(object_.present("headers"), bounds_);
      if (!headers.problem.empty())
        reject("timers_bad_headers", "headers", headers.problem);
      out.headers = std::move(headers.headers);
      read_message_id(out, ids);
      if (out.txn.empty())
        out.txn = domain::to_string(out.message_id);
    }
    return failure_;
  }

private:
  void reject(std::string_view reason, std::string_view member,
              std::string_view message) {
    if (!failure_)
      failure_ = timer_error{timer_error::kind::malformed, std::string{reason},
                             path_ + "." + std::string{member} + " " +
                               std::string{message}};
  }

  void reject_server_owned() {
    object_.each([&](json_value member) {
      auto name = member.key();
      if (name && server_owned(*name))
        reject("timers_server_owned_field", *name, "is set by the broker");
      return !failure_;
    });
  }

  std::optional<std::string> text(std::string_view name,
                                  std::string_view reason) {
    auto value = object_.present(name);
    if (!value)
      return std::nullopt;
    auto text = value->text();
    if (!text)
      reject(reason, name, "must be a string");
    return text;
  }

  void read_message_id(domain::timer_op& out, id_source& ids) {
    const auto given = text("messageUuid", "timers_bad_message_uuid");
    const auto id = given ? parse_message_uuid(*given, out.txn) : ids.next();
    if (id)
      out.message_id =
        !given && reuses_identity(out) ? marked_as_named(*id) : *id;
    else
      reject("timers_bad_message_uuid", "messageUuid", message_uuid_rule);
  }

  void read_dedup_id(domain::timer_op& out) {
    const auto given = text("dedupId", "timers_bad_dedup_id");
    if (!given)
      return;
    if (const auto id = domain::parse_uuid(*given))
      out.dedup_id = *id;
    else
      reject("timers_bad_dedup_id", "dedupId", "must be a UUID");
  }

  void read_kind(domain::timer_op& out) {
    auto word = text("op", "timers_bad_op").value_or(std::string{});
    out.ensure = word == "ensure";
    if (word == "schedule" || out.ensure)
      out.kind = timer_op_kind::schedule;
    else if (word == "reschedule")
      out.kind = timer_op_kind::reschedule;
    else if (word == "cancel")
      out.kind = timer_op_kind::cancel;
    else
      reject("timers_bad_op", "op",
             "must be schedule, reschedule, ensure or cancel");
  }

  std::string required(std::string_view name, std::optional<std::string> value,
                       std::string_view reason) {
    if (!value || value->empty())
      reject(reason, name, "must be a non-empty string");
    else
      check_length(name, *value);
    return std::move(value).value_or(std::string{});
  }

  void check_length(std::string_view name, const std::string& value) {
    if (value.size() > bounds_.name_bytes_max && !failure_)
      failure_ =
        timer_error{timer_error::kind::name_too_long, "timers_name_too_long",
                    path_ + "." + std::string{name} + " is longer than " +
                      std::to_string(bounds_.name_bytes_max) + " bytes"};
  }

  void read_names(domain::timer_op& out) {
    out.queue = required("queue", text("queue", "timers_queue_required"),
                         "timers_queue_required");
    auto key = text("timerKey", "timers_key_required");
    if (!key)
      key = text("key", "timers_key_required");
    out.timer_key = required("timerKey", std::move(key), "timers_key_required");
    if (auto partition = text("partition", "timers_bad_partition"))
      out.partition = std::move(*partition);
    for (auto& [name, value] : {std::pair{"queue", &out.queue},
                                std::pair{"partition", &out.partition}})
      if (is_dot_segment(*value))
        reject("timers_bad_name", name, dot_segment_message);
    check_length("partition", out.partition);
  }

  void read_delay(domain::timer_op& out) {
    auto milliseconds = object_.present("delayMs");
    auto seconds = object_.present("delaySeconds");
    if (!milliseconds && !seconds) {
      if (!object_.present("every") && !object_.present("cron"))
        reject("timers_delay_required", "delayMs",
               "or delaySeconds is required");
      return;
    }
    has_delay_ = true;
    if (milliseconds && seconds)
      return reject("timers_bad_delay", "delayMs",
                    "and delaySeconds exclude each other");
    std::string_view name = milliseconds ? "delayMs" : "delaySeconds";
    auto value = (milliseconds ? milliseconds : seconds)->number();
    double unit = milliseconds ? 1e3 : 1e6;
    double delay_us = value
                        ? (value->integral ? static_cast<double>(value->integer)
                                           : value->real) *
                            unit
                        : 0;
    if (!value)
      return reject("timers_bad_delay", name, "must be a number");
    delay_us = std::max(delay_us, 0.0); // a negative delay fires at once
    double horizon_us = static_cast<double>(bounds_.timer_horizon_s) * 1e6;
    out.beyond_horizon = delay_us > horizon_us;
    // The delay is a minimum, so a fraction of a microsecond rounds up.
    out.delay_us =
      static_cast<int64_t>(std::ceil(std::min(delay_us, horizon_us)));
  }

  /// For a recurring timer. The horizon bounds the first run of `every`, but
  /// only the delay of `cron`, whose first run may be years away.
  void read_schedule(domain::timer_op& out) {
    auto recurrence = read_recurrence(object_);
    if (!recurrence.problem.empty())
      return reject("timers_bad_recurrence", recurrence.member,
                    recurrence.problem);
    if (!recurrence.rule || failure_)
      return;
    if (!has_delay_)
      out.delay_us = recurrence.rule->every_us;
    auto first = domain::first_run(*recurrence.rule, now_, out.delay_us);
    if (!first)
      return reject("timers_bad_recurrence", "timeZone", first.reason().detail);
    if (!*first)
      return reject("timers_bad_recurrence",
                    recurrence.rule->until != 0 ? "until" : "cron",
                    "never lets the timer fire");
    if (recurrence.rule->every_us != 0 &&
        **first - now_ > int64_t{bounds_.timer_horizon_s} * 1'000'000)
      out.beyond_horizon = true;
    out.recurs = std::move(recurrence.rule);
  }

  void read_payload(domain::timer_op& out) {
    auto payload = object_.find("payload");
    if (payload && payload->is(json_kind::string))
      return read_encoded(*payload, out);
    if (!payload || payload->is(json_kind::null))
      if (auto data = object_.find("data"))
        payload = data;
    if (!payload)
      return reject("timers_payload_required", "payload",
                    "is required unless data is given");
    out.payload = payload->raw_slice();
    if (out.payload.view.size() > bounds_.timer_payload_bytes_max)
      drop_payload(out);
  }

  void read_encoded(json_value payload, domain::timer_op& out) {
    auto zstd = object_.present("payloadZstd");
    if (zstd && !zstd->boolean())
      return reject("timers_bad_payload_zstd", "payloadZstd",
                    "must be true or false");
    auto encoded = payload.text();
    auto bytes = encoded ? from_base64(*encoded) : std::nullopt;
    if (!bytes)
      return reject("timers_payload_not_base64", "payload",
                    "is a string that is not base64; to deliver the string "
                    "itself, send it as data");
    if (zstd && *zstd->boolean()) {
      auto decompressed = from_zstd(*bytes, bounds_.timer_payload_bytes_max);
      if (auto* failure = std::get_if<decompress_error>(&decompressed)) {
        if (*failure == decompress_error::too_large)
          return drop_payload(out);
        return reject("timers_payload_not_zstd", "payload",
                      "is not a complete zstd frame");
      }
      bytes = std::get<std::string>(std::move(decompressed));
    }
    if (bytes->size() > bounds_.timer_payload_bytes_max)
      return drop_payload(out);
    out.payload = domain::slice::own(as_json(std::move(*bytes), *encoded));
  }

  void drop_payload(domain::timer_op& out) {
    out.payload = domain::slice::own("null");
    out.payload_too_large = true;
  }

  json_value object_;
  std::string path_;
  const limits& bounds_;
  const domain::time_us now_;
  bool has_delay_ = false; // the client specified one
  std::optional<timer_error> failure_;
};

std::string_view timer_status_name(domain::timer_status status) {
  switch (status) {
  case domain::timer_status::scheduled:
    return "scheduled";
  case domain::timer_status::rescheduled:
    return "rescheduled";
  case domain::timer_status::cancelled:
    return "cancelled";
  case domain::timer_status::absent:
    return "absent";
  case domain::timer_status::fired:
    return "fired";
  case domain::timer_status::kept:
    return "kept";
  }
  return "";
}

} // namespace

std::optional<timer_error>
read_timer_ops(const json_values& elements, std::string_view name,
               const limits& bounds, const request_context& request,
               id_source& ids, std::vector<domain::timer_op>& out) {
  if (elements.size() > timer_ops_max)
    return timer_error{timer_error::kind::malformed, "timers_too_many_ops",
                       std::to_string(elements.size()) +
                         " operations, at most 256 a call"};
  const auto too_large = [](const error& reason) {
    return timer_error{timer_error::kind::too_large, "payload_too_large",
                       reason.detail};
  };
  if (const auto counted = count_items(request, elements.size()); !counted)
    return too_large(counted.reason());
  name_pairs seen_keys;
  out.reserve(out.size() + elements.size()); // `seen_keys` refers into it
  for (size_t i = 0; i < elements.size(); ++i) {
    domain::timer_op op;
    timer_reader reader{elements[i], indexed(name, i), bounds, request.now};
    if (auto failure = reader.read(op, ids))
      return failure;
    if (const auto counted =
          count_decoded_bytes(request, bounds, op.payload.view.size());
        !counted)
      return too_large(counted.reason());
    const auto& added = out.emplace_back(std::move(op));
    if (!seen_keys.emplace(added.queue, added.timer_key).second)
      return timer_error{
        timer_error::kind::malformed, "timers_duplicate_key_in_call",
        indexed(name, i) + " names a timer that this request already names"};
  }
  return std::nullopt;
}

static void write_timer_status(json_writer& out,
                               const domain::timer_result& result) {
  out.boolean("ok", result.status != domain::timer_status::absent)
    .text("status", timer_status_name(result.status));
  // See `find_pushed_job`.
  if (result.status == domain::timer_status::kept && result.txn.empty())
    out.boolean("duplicate", true);
}

static void write_timer_message(json_writer& out,
                                const domain::timer_result& result) {
  const bool pending = result.status == domain::timer_status::scheduled ||
                       result.status == domain::timer_status::rescheduled ||
                       result.status == domain::timer_status::kept;
  if (pending || result.status == domain::timer_status::fired)
    out.id("messageId", result.message_id);
  if (pending)
    out.time("deliverAt", result.deliver_at);
}

void write_timer_result(json_writer& out, const domain::timer_op& operation,
                        const domain::timer_result& result) {
  write_timer_status(out, result);
  out.text("queue", operation.queue)
    .text("timerKey", operation.timer_key)
    .text_or_null("txn", result.txn.empty() ? operation.txn : result.txn);
  write_timer_message(out, result);
}

void write_short_timer_result(json_writer& out,
                              const domain::timer_result& result) {
  write_timer_status(out, result);
  write_timer_message(out, result);
}

} // namespace queen::net
