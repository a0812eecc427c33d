// Shows everything that is stored under one name.

#include "actors/query/entity.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/messages/pop.hpp"
#include "net/api/route.hpp"
#include "net/api/scope.hpp"

namespace queen::net {

namespace {

using actors::queries::entity_view;

std::string_view entity_status_name(entity_view::status status) {
  switch (status) {
  case entity_view::status::pending:
    return "pending";
  case entity_view::status::processing:
    return "processing";
  case entity_view::status::completed:
    return "completed";
  case entity_view::status::dead_letter:
    return "dead_letter";
  case entity_view::status::consumed:
    return "consumed";
  }
  return "";
}

void write_entity_data(json_writer& out, std::string_view payload) {
  if (!payload.empty())
    out.raw("data", payload);
}

void write_entity_row(json_writer& out, const entity_view::kv_entry& entry) {
  out.text("namespace", entry.ns).text("key", entry.key);
  if (entry.row.value.empty())
    out.boolean("encrypted", true);
  else
    out.raw("value", entry.row.value);
  out.number("version", entry.row.version)
    .time("updatedAt", entry.row.updated_at)
    .time("expiresAt", entry.row.expires_at);
}

void write_entity_row(json_writer& out,
                      const entity_view::backlog_entry& entry) {
  out.text("queue", entry.hold.queue)
    .text("partition", entry.hold.partition)
    .text("consumerGroup", entry.group)
    .number("pending", entry.hold.pending)
    .text("state", hold_name(entry.hold.reason))
    .time("until", entry.hold.until)
    .number("deliveries", entry.cursor.redeliveries)
    .number("retryCount", entry.cursor.retries)
    .text_or_null("worker", entry.cursor.worker)
    .text_or_null("lastError", entry.cursor.last_error);
}

void write_entity_row(json_writer& out, const entity_view::message& message) {
  out.text("queue", message.queue)
    .text("partition", message.partition)
    .digits("partitionId", message.partition_id)
    .text("transactionId", message.transaction_id)
    .number("offset", message.offset)
    .time("createdAt", message.created_at)
    .id_or_null("traceId", message.trace_id)
    .text("status", entity_status_name(message.state));
  write_entity_data(out, message.payload);
}

void write_entity_row(json_writer& out, const entity_view::timer& timer) {
  out.text("queue", timer.queue)
    .text("timerKey", timer.key)
    .text("partition", timer.partition)
    .time("deliverAt", timer.deliver_at)
    .text_or_null("lastError", timer.last_error);
  write_entity_data(out, timer.payload);
}

void write_entity_row(json_writer& out, const entity_view::dead_letter& entry) {
  const auto& row = entry.row;
  out.id("id", row.id)
    .text("queue", entry.queue)
    .text("partition", row.partition_name)
    .text("transactionId", row.transaction_id)
    .text("consumerGroup", row.group)
    .text_or_null("errorMessage", row.error)
    .number("retryCount", row.retries)
    .time("failedAt", row.failed_at);
  write_entity_data(out, row.payload);
}

void write_entity_row(json_writer& out, const entity_view::gap& gap) {
  out.text("list", gap.list)
    .text("source", gap.source)
    .text("reason", gap.scan_limited ? "scanLimit" : "limit");
}

http_response render_entity(std::string_view name, entity_view view) {
  // Clients rely on a `value` in every row of `keys`.
  const auto is_encrypted = [](auto& entry) { return entry.row.value.empty(); };
  std::vector<entity_view::kv_entry> encrypted;
  std::copy_if(view.keys.begin(), view.keys.end(),
               std::back_inserter(encrypted), is_encrypted);
  std::erase_if(view.keys, is_encrypted);
  json_writer out{4096};
  const auto write_list = [&](std::string_view list, const auto& rows) {
    out.key(list).begin_array();
    for (const auto& row : rows) {
      out.begin_object();
      write_entity_row(out, row);
      out.end_object();
    }
    out.end_array();
  };
  out.begin_object().text("name", name);
  write_list("keys", view.keys);
  if (!encrypted.empty())
    write_list("encryptedKeys", encrypted);
  write_list("backlog", view.backlog);
  write_list("messages", view.messages);
  write_list("timers", view.timers);
  write_list("deadLetters", view.dead_letters);
  write_list("incomplete", view.gaps);
  out.end_object();
  return {200, out.take(), {}};
}

parsed<local_query> show_entity(const request_context& request,
                                const limits& bounds) {
  actors::queries::entity_filter filter;
  filter.name = request.path.at(0);
  TRY(check_path_name("name", filter.name, bounds));
  query_reader in{request.query};
  if (const auto rows = in.integer("limit", 1, 1000))
    filter.limit = static_cast<size_t>(*rows);
  if (const auto rows = in.integer("scanLimit", 1, 1'000'000))
    filter.scan_limit = static_cast<size_t>(*rows);
  TRY(in.status());
  filter.scope = scope_of(request);
  return [tenant = request.tenant, filter](const persistence::store& store,
                                           domain::time_us now) {
    return render_entity(
      filter.name, actors::queries::read_entity(store, now, tenant, filter));
  };
}

constexpr std::string_view entity_schemas = R"(
Entity = {
  name: text "the name that was looked up"
  keys: [{namespace: text "the KV namespace", key: text, value: any,
    version: int, updatedAt: time | null,
    expiresAt: time | null}] "matching keys with their values"
  encryptedKeys?: [{namespace: text "the KV namespace", key: text,
    encrypted: bool "always true", version: int, updatedAt: time | null,
    expiresAt: time | null}] "keys whose values this node cannot decrypt"
  backlog: [{
    queue: text
    partition: text
    consumerGroup: text
    pending: int
    state: 'leased' | 'retry delay' | 'paused' | 'delayed' | 'window' | 'ready'
    until: time | null
    deliveries: int "how often the next message was delivered"
    retryCount: int
    worker: text | null
    lastError: text | null
  }] "pending messages by partition and consumer group"
  messages: [{
    queue: text
    partition: text
    partitionId: digits
    transactionId: text
    offset: int
    createdAt: time
    traceId: uuid | null
    status: 'pending' | 'processing' | 'completed' | 'dead_letter' | 'consumed' "consumed: completed, or a dead letter beyond scanLimit"
    data?: any "absent above 64 KiB, or if it cannot be decrypted"
  }] "matching messages, newest first"
  timers: [{queue: text, timerKey: text, partition: text, deliverAt: time,
    lastError: text | null, data?: any}] "matching timers, earliest first"
  deadLetters: [{
    id: uuid "the dead letter's id"
    queue: text
    partition: text
    transactionId: text
    consumerGroup: text
    errorMessage: text | null
    retryCount: int
    failedAt: time
    data?: any
  }] "dead letters of the matching partitions"
  incomplete: [{
    list: 'keys' | 'partitions' | 'backlog' | 'messages' | 'timers' | 'deadLetters'
    source: text "a queue or KV namespace"
    reason: 'limit' | 'scanLimit' "the parameter that cut the list"
  }]
}
)";

constexpr route entity_routes[] = {
  {"GET",
   "/api/v1/entities/*name",
   access_level::read_only,
   scope_rule::handler,
   handler<&show_entity>,
   {.id = "getEntity",
    .summary = "Returns the keys, messages, timers and dead letters of a name",
    .query = R"({
     limit?: 1.. "rows of each list per queue or namespace; default 50, at most 1000"
     scanLimit?: 1.. "timers and dead letters searched per queue; default 1000, at most 1000000"})",
    .responses = "200: Entity"}},
};

} // namespace

resource entity_resource() {
  return {entity_routes, entity_schemas};
}

} // namespace queen::net
