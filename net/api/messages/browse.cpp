// Lists and shows messages without consuming them.

#include "actors/protocol/state_encryption.hpp"
#include "actors/query/messages.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/messages/headers.hpp"
#include "net/api/messages/replay_of.hpp"
#include "net/api/queues/configure.hpp"
#include "net/api/route.hpp"
#include "net/api/scope.hpp"
#include "net/api/where.hpp"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

namespace queen::net {

namespace {

namespace queries = actors::queries;
using queries::message_details;
using queries::message_status;

constexpr domain::time_us hour_us = 3600ll * 1000000;

std::string_view status_name(message_status status) {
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

std::optional<message_status> read_message_status(query_reader& in) {
  auto word = in.text("status");
  if (!word)
    return std::nullopt;
  for (auto status : {message_status::pending, message_status::processing,
                      message_status::completed, message_status::dead_letter})
    if (*word == status_name(status))
      return status;
  if (*word == "failed")
    return message_status::dead_letter;
  in.fail("status must be pending, processing, completed or dead_letter");
  return std::nullopt;
}

queries::scan_position read_scan_position(query_reader& in) {
  queries::scan_position out;
  const auto text = in.text("scanFrom");
  if (!text)
    return out;
  const char* end = text->data() + text->size();
  auto parsed_id = std::from_chars(text->data(), end, out.queue);
  const bool has_dot = parsed_id.ec == std::errc{} && *parsed_id.ptr == '.';
  if (has_dot)
    parsed_id = std::from_chars(parsed_id.ptr + 1, end, out.partition);
  if (!has_dot || parsed_id.ec != std::errc{} || parsed_id.ptr != end)
    in.fail("scanFrom must be the nextScanFrom of a previous response");
  return out;
}

/// Which consumer groups read the queues of these messages.
struct consumer_summary {
  bool queue_mode = false;
  std::set<std::string> groups;

  void add(const message_details& message) {
    for (auto& entry : message.groups)
      if (entry.group == domain::queue_mode_group)
        queue_mode = true;
      else
        groups.insert(entry.group);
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

domain::time_us lease_expiry_of(const message_details& message) {
  domain::time_us until = 0;
  for (auto& entry : message.groups)
    until = std::max(until, entry.lease_expires_at);
  return until;
}

bool is_readable(const message_details& stored) {
  return stored.payload != domain::payload_state::key_missing;
}

void write_identity(json_writer& out, const message_details& stored) {
  auto& message = stored.message;
  out.id("id", message.message_id)
    .text("transactionId", message.transaction_id)
    .digits("partitionId", stored.partition)
    .text("partition", stored.partition_name)
    .text("queue", stored.queue->name)
    .text("queuePath", stored.queue->name + "/" + stored.partition_name)
    .text("namespace", stored.queue->name_space)
    .text("task", stored.queue->task)
    .time("createdAt", message.created_at)
    .key("traceId");
  if (message.trace_id)
    out.id(*message.trace_id);
  else
    out.null();
  out.text_or_null("producerSub", message.producer_sub);
  write_headers(out, message.headers);
  write_replay_of(out, message.replay_of);
  // A payload that this node cannot decrypt is null.
  auto payload = is_readable(stored) ? message.payload : std::string_view{};
  out.boolean("isEncrypted", stored.payload != domain::payload_state::plain)
    .time("leaseExpiresAt", lease_expiry_of(stored))
    .raw("data", payload)
    .raw("payload", payload);
}

void write_listed_message(json_writer& out, const message_details& stored,
                          const std::optional<std::string>& group) {
  auto& message = stored.message;
  uint64_t consumed = 0, groups = 0;
  bool queue_mode = false;
  for (auto& entry : stored.groups) {
    bool is_queue_mode = entry.group == domain::queue_mode_group;
    queue_mode = queue_mode || is_queue_mode;
    groups += !is_queue_mode;
    consumed += !is_queue_mode && is_finished(entry.status);
  }
  out.begin_object();
  write_identity(out, stored);
  // A stable hash, which clients use to tell messages apart.
  out
    .text(
      "txnHash",
      fmt::format("{:016x}{:016x}", domain::id_hash(message.transaction_id),
                  domain::id_hash(std::string{message.transaction_id} + "#")))
    .number("offset", message.offset)
    .text("status", status_name(stored.status(group)))
    .key("queueStatus");
  if (queue_mode)
    out.text(status_name(stored.status(std::string{domain::queue_mode_group})));
  else
    out.null();
  out.key("busStatus")
    .begin_object()
    .number("consumedBy", consumed)
    .number("totalGroups", groups)
    .end_object()
    .boolean("payloadAvailable", is_readable(stored))
    .end_object();
}

/// Of its dead letter, or else of the unfinished group that has failed most
/// often.
std::pair<uint32_t, std::string_view>
failures_of(const message_details& stored) {
  if (stored.dead_letter)
    return {stored.dead_letter->retries, stored.dead_letter->error};
  std::pair<uint32_t, std::string_view> out;
  for (const auto& group : stored.groups)
    if (!is_finished(group.status))
      out = std::max(out, decltype(out){group.retries, group.error});
  return out;
}

http_response render_message(const persistence::store& store,
                             const message_details& stored) {
  json_writer out{1024 + 2 * stored.message.payload.size()};
  consumer_summary consumers;
  consumers.add(stored);
  const auto [retries, last_error] = failures_of(stored);
  out.begin_object();
  write_identity(out, stored);
  out.number("offset", stored.message.offset)
    .text("status", status_name(stored.status(std::nullopt)))
    .number("retryCount", retries)
    .text_or_null("errorMessage", last_error)
    .key("consumerGroups")
    .begin_array();
  for (auto& entry : stored.groups)
    out.begin_object()
      .text("name", entry.group)
      .boolean("committed", is_finished(entry.status))
      .boolean("consumed", is_finished(entry.status))
      .time("leaseExpiresAt", entry.lease_expires_at)
      .end_object();
  out.end_array();
  consumers.write(out);
  out.key("queueConfig");
  write_options(out, actors::reported_options(store, stored.queue->options));
  out.end_object();
  return {200, out.take(), {}};
}

void hide_groups_outside(const domain::token_scope& scope,
                         queries::message_details& message) {
  std::erase_if(message.groups, [&](const auto& state) {
    return !scope.allows_group(state.group);
  });
  if (message.dead_letter && !scope.allows_group(message.dead_letter->group))
    message.dead_letter.reset();
  hide_replay_group(scope, message.message);
}

parsed<local_query> list_messages(const request_context& request) {
  query_reader in{request.query};
  queries::message_filter filter;
  filter.queue = in.text("queue");
  filter.partition = in.text("partition");
  filter.name_space = in.text("namespace");
  filter.task = in.text("task");
  filter.group = in.text("consumerGroup");
  filter.status = read_message_status(in);
  auto from = in.time("from"), to = in.time("to");
  auto to_text = in.text("to"); // "…T11:02Z" includes that whole minute
  bool whole_minute =
    to_text && std::count(to_text->begin(), to_text->end(), ':') == 1;
  filter.limit = read_page_limit(request, in).value_or(200);
  filter.offset =
    static_cast<size_t>(in.integer("offset", 0, UINT32_MAX).value_or(0));
  if (auto partitions = in.integer("scanLimit", 1, INT32_MAX))
    filter.scan_limit = static_cast<size_t>(*partitions);
  filter.scan_from = read_scan_position(in);
  auto where = read_where(in);
  TRY(in.status());
  if (!where)
    return where.reason();
  filter.where = std::move(*where);
  filter.scope = scope_of(request);
  TRY(require_filter(filter.scope, filter.queue, filter.group));
  return [tenant = request.tenant, filter, from, to, whole_minute](
           const persistence::store& store, domain::time_us now) mutable {
    filter.from = from.value_or(now - hour_us);
    filter.to = to.value_or(now) + (whole_minute ? 59'999'999 : 0);
    auto page = queries::search_messages(store, now, tenant, filter);
    if (!page)
      return render_error(page.reason());
    auto& found = page->messages;
    size_t bytes = 256;
    for (auto& entry : found)
      bytes += 900 + 2 * entry.message.payload.size();
    json_writer out{bytes};
    consumer_summary consumers;
    out.begin_object().key("messages").begin_array();
    for (auto& entry : found) {
      hide_groups_outside(filter.scope, entry);
      consumers.add(entry);
      write_listed_message(out, entry, filter.group);
    }
    out.end_array();
    consumers.write(out);
    out.key("pagination")
      .begin_object()
      .number("limit", filter.limit)
      .number("offset", filter.offset)
      .end_object()
      .number("total", found.size());
    if (filter.scan_limit != SIZE_MAX)
      out.text_or_null("nextScanFrom",
                       page->next ? fmt::format("{}.{}", page->next->queue,
                                                page->next->partition)
                                  : "");
    out.end_object();
    return http_response{200, out.take(), {}};
  };
}

parsed<local_query> show_message(const request_context& request) {
  domain::partition_id partition = 0;
  auto& digits = request.path.at(0);
  std::from_chars(digits.data(), digits.data() + digits.size(), partition);
  return [tenant = request.tenant, partition, id = request.path.at(1),
          scope = scope_of(request)](const persistence::store& store,
                                     domain::time_us now) {
    if (auto queue = queue_of_partition(store, tenant, partition);
        queue && !scope.allows_queue(*queue))
      return render_error(id_outside_scope("partition"));
    auto found = queries::find_message(store, now, tenant, partition, id);
    // The partition may have been created since the check above.
    if (!found || !scope.allows_queue(found->queue->name))
      return error_response(errc::not_found, "Message not found");
    hide_groups_outside(scope, *found);
    return render_message(store, *found);
  };
}

constexpr std::string_view message_browse_schemas = R"(
Readers = {type: 'queue' | 'bus' | 'hybrid' | 'none' "queue for the default
  group, bus for named groups, hybrid for both", hasQueueMode: bool,
  busGroupsCount: int}
SeenMessage = {
  id: uuid "the message's id"
  transactionId: text
  txnHash: text
  partitionId: digits
  partition: text
  queue: text
  queuePath: text
  namespace: text
  task: text
  offset: int
  createdAt: time
  status: 'pending' | 'processing' | 'completed' | 'dead_letter' "the
    message's delivery state"
  queueStatus: text | null
  busStatus: {consumedBy: int, totalGroups: int}
  traceId: uuid | null
  producerSub: text | null
  headers: Headers | null
  isEncrypted: bool
  leaseExpiresAt: time | null
  payloadAvailable: bool
  replayOf?: ReplayOf
  data?: any
  payload?: any
}
MessageDetail = {
  id: uuid "the message's id"
  transactionId: text
  partitionId: digits
  partition: text
  queue: text
  queuePath: text
  namespace: text
  task: text
  offset: int
  createdAt: time
  data: any
  payload: any
  headers: Headers | null
  traceId: uuid | null
  producerSub: text | null
  isEncrypted: bool
  status: text "the message's delivery state"
  retryCount: int
  errorMessage: text | null
  leaseExpiresAt: time | null
  consumerGroups: [{name: text "the consumer group's name",
    committed: bool "whether the group has finished the message",
    consumed: bool "whether the group has finished the message",
    leaseExpiresAt: time | null}]
  mode: Readers
  queueConfig: QueueOptions
  replayOf?: ReplayOf
}
)";

constexpr route message_browse_routes[] = {
  {"GET",
   "/api/v1/messages",
   access_level::read_only,
   scope_rule::handler,
   handler<&list_messages>,
   {.id = "listMessages",
    .summary = "Lists the newest messages",
    .query = R"({
     queue?: text "selects only this queue"
     partition?: text "selects only this partition"
     namespace?: text "selects queues with this namespace label"
     task?: text "selects queues with this task label"
     consumerGroup?: text "reports the status for this consumer group"
     status?: text "pending, processing, completed or dead_letter"
     from?: text "a time; default one hour ago"
     to?: text "a time; default now"
     where?: text "a filter expression, see filters.md"
     limit?: int "default 200, at most 1000"
     offset?: int "the number of results to skip"
     scanLimit?: 1.. "searches at most this many partitions"
     scanFrom?: text "nextScanFrom of the previous response"})",
    .responses = R"(200: {
     messages: [SeenMessage] "matching messages, newest first"
     mode: Readers
     pagination: Page
     total: int "number of messages on this page"
     nextOffset?: int | null
     nextScanFrom?: text | null "with scanLimit; null if no partition is left"})"}},
  {"GET",
   "/api/v1/messages/:partitionId/*transactionId",
   access_level::read_only,
   scope_rule::handler,
   handler<&show_message>,
   {.id = "getMessage",
    .summary = "Returns one message with its status in each consumer group",
    .responses = "200: MessageDetail"}},
};

} // namespace

resource message_browse_resource() {
  return {message_browse_routes, message_browse_schemas};
}

} // namespace queen::net
