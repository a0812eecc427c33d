#include "net/http/api/messages.hpp"

#include "actors/query/messages.hpp"
#include "net/http/api/configure.hpp"
#include "net/http/api/headers.hpp"
#include "net/http/api/replay_of.hpp"
#include "net/http/api/where.hpp"
#include "net/http/json/json_writer.hpp"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

namespace queen::net {

namespace {

namespace browse = actors::browse;
using browse::message_status;
using browse::shown_message;

constexpr domain::time_us hour_us = 3600ll * 1000000;

std::string_view word_of(message_status status) {
  switch (status) {
  case message_status::pending:
    return "pending";
  case message_status::processing:
    return "processing";
  case message_status::completed:
    return "completed";
  case message_status::dead_letter:
    return "dead_letter";
  }
  return "";
}

std::optional<message_status> read_status(query_reader& in) {
  auto word = in.text("status");
  if (!word)
    return std::nullopt;
  for (auto status : {message_status::pending, message_status::processing,
                      message_status::completed, message_status::dead_letter})
    if (*word == word_of(status))
      return status;
  if (*word == "failed")
    return message_status::dead_letter;
  in.fail("status must be pending, processing, completed or dead_letter");
  return std::nullopt;
}

/// Who reads the queues of these messages.
struct readers {
  bool queue_mode = false;
  std::set<std::string> groups;

  void add(const shown_message& message) {
    for (auto& one : message.groups)
      if (one.group == domain::queue_mode_group)
        queue_mode = true;
      else
        groups.insert(one.group);
  }
  void write(json_writer& out) const {
    out.key("mode")
      .begin_object()
      .text("type", queue_mode       ? groups.empty() ? "queue" : "hybrid"
                    : groups.empty() ? "none"
                                     : "bus")
      .boolean("hasQueueMode", queue_mode)
      .number("busGroupsCount", groups.size())
      .end_object();
  }
};

domain::time_us lease_of(const shown_message& message) {
  domain::time_us until = 0;
  for (auto& one : message.groups)
    until = std::max(until, one.leased_until);
  return until;
}

bool is_readable(const shown_message& shown) {
  return shown.payload != domain::payload_state::closed;
}

void write_identity(json_writer& out, const shown_message& shown) {
  auto& m = shown.message;
  out.id("id", m.message_id)
    .text("transactionId", m.transaction_id)
    .digits("partitionId", shown.partition)
    .text("partition", shown.partition_name)
    .text("queue", shown.queue->name)
    .text("queuePath", shown.queue->name + "/" + shown.partition_name)
    .text("namespace", shown.queue->name_space)
    .text("task", shown.queue->task)
    .time("createdAt", m.created_at)
    .key("traceId");
  if (m.trace_id)
    out.id(*m.trace_id);
  else
    out.null();
  out.text_or_null("producerSub", m.producer_sub);
  write_headers(out, m.headers);
  write_replay_of(out, m.replay_of);
  // What cannot be read here is null.
  auto payload = is_readable(shown) ? m.payload : std::string_view{};
  out.boolean("isEncrypted", shown.payload != domain::payload_state::plain)
    .time("leaseExpiresAt", lease_of(shown))
    .raw("data", payload)
    .raw("payload", payload);
}

void write_listed(json_writer& out, const shown_message& shown,
                  const std::optional<std::string>& group) {
  auto& m = shown.message;
  uint64_t consumed = 0, groups = 0;
  bool queue_mode = false;
  for (auto& one : shown.groups) {
    bool is_queue_mode = one.group == domain::queue_mode_group;
    queue_mode = queue_mode || is_queue_mode;
    groups += !is_queue_mode;
    consumed += !is_queue_mode && one.passed;
  }
  out.begin_object();
  write_identity(out, shown);
  // Stable, so that pages can tell messages apart by it.
  out
    .text("txnHash",
          fmt::format("{:016x}{:016x}", domain::id_hash(m.transaction_id),
                      domain::id_hash(std::string{m.transaction_id} + "#")))
    .number("offset", m.offset)
    .text("status", word_of(shown.status(group)))
    .key("queueStatus");
  if (queue_mode)
    out.text(word_of(shown.status(std::string{domain::queue_mode_group})));
  else
    out.null();
  out.number("queuePriority", shown.queue->options.priority)
    .key("busStatus")
    .begin_object()
    .number("consumedBy", consumed)
    .number("totalGroups", groups)
    .end_object()
    .boolean("payloadAvailable", is_readable(shown))
    .key("segment")
    .begin_object()
    .number("seq", m.offset)
    .number("frameIdx", 0)
    .end_object()
    .end_object();
}

rendered write_one(const shown_message& shown) {
  json_writer out{1024 + 2 * shown.message.payload.size()};
  readers who;
  who.add(shown);
  out.begin_object();
  write_identity(out, shown);
  out.text("status", word_of(shown.status(std::nullopt)))
    .number("retryCount", shown.dead_letter ? shown.dead_letter->retries : 0)
    .text_or_null("errorMessage",
                  shown.dead_letter ? shown.dead_letter->error : "")
    .key("consumerGroups")
    .begin_array();
  for (auto& one : shown.groups)
    out.begin_object()
      .text("name", one.group)
      .boolean("committed", one.passed)
      .boolean("consumed", one.passed)
      .time("leaseExpiresAt", one.leased_until)
      .end_object();
  out.end_array();
  who.write(out);
  out.key("queueConfig");
  write_options(out, shown.queue->options);
  out.end_object();
  return {200, out.take(), {}};
}

} // namespace

parsed<look> list_messages(const http_call& call) {
  query_reader in{call.query};
  browse::message_filter filter;
  filter.queue = in.text("queue");
  filter.partition = in.text("partition");
  filter.name_space = in.text("namespace");
  filter.task = in.text("task");
  filter.group = in.text("consumerGroup");
  filter.status = read_status(in);
  auto from = in.time("from"), to = in.time("to");
  auto minutes = in.text("to"); // "…T11:02Z" is all of that minute
  bool whole_minute =
    minutes && std::count(minutes->begin(), minutes->end(), ':') == 1;
  filter.limit = static_cast<size_t>(std::clamp<int64_t>(
    in.integer("limit", INT64_MIN, INT64_MAX).value_or(200), 1, 1000));
  filter.offset =
    static_cast<size_t>(in.integer("offset", 0, UINT32_MAX).value_or(0));
  auto where = read_where(in);
  if (in.failed())
    return plain_error(errc::bad_request, in.problem());
  if (!where)
    return render_error(where.reason());
  filter.where = std::move(*where);
  return [tenant = call.tenant, filter, from, to, whole_minute](
           const persistence::store& rows, domain::time_us now) mutable {
    filter.from = from.value_or(now - hour_us);
    filter.to = to.value_or(now) + (whole_minute ? 59'999'999 : 0);
    auto page = browse::newest(rows, now, tenant, filter);
    if (!page)
      return render_error(page.reason());
    auto& found = *page;
    size_t bytes = 256;
    for (auto& one : found)
      bytes += 900 + 2 * one.message.payload.size();
    json_writer out{bytes};
    readers who;
    out.begin_object().key("messages").begin_array();
    for (auto& one : found) {
      who.add(one);
      write_listed(out, one, filter.group);
    }
    out.end_array();
    who.write(out);
    out.key("pagination")
      .begin_object()
      .number("limit", filter.limit)
      .number("offset", filter.offset)
      .end_object()
      .number("total", found.size())
      .end_object();
    return rendered{200, out.take(), {}};
  };
}

parsed<look> show_message(const http_call& call, const limits&) {
  domain::partition_id partition = 0;
  auto& digits = call.path.at(0);
  std::from_chars(digits.data(), digits.data() + digits.size(), partition);
  return [tenant = call.tenant, partition, id = call.path.at(1)](
           const persistence::store& rows, domain::time_us now) {
    auto found = browse::find_message(rows, now, tenant, partition, id);
    return found ? write_one(*found)
                 : plain_error(errc::not_found, "Message not found");
  };
}

} // namespace queen::net
