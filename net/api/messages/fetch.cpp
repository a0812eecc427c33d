// Reads partitions by offset, and finds offsets by time.

#include "config/json/json_writer.hpp"
#include "net/api/fields.hpp"
#include "net/api/messages/headers.hpp"
#include "net/api/route.hpp"

#include <algorithm>

namespace queen::net {

namespace {

constexpr size_t fetch_entries_max = 1024;
constexpr int64_t fetch_wait_ms_max = 60000;
// Per entry, which bounds the memory of one response.
constexpr int64_t fetch_bytes_max = 64 << 20;

result<json_values> read_entries(json_value body) {
  auto entries = TRY(required_objects(body, "entries"));
  if (entries.size() > fetch_entries_max)
    return error{errc::bad_request, "at most 1024 entries a call"};
  return entries;
}

template <class Entry>
void read_names(fields& in, const limits& bounds, Entry& out) {
  out.queue = in.required_text("queue");
  in.check_name("queue", out.queue, bounds.name_bytes_max);
  out.partition = in.optional_text("partition")
                    .value_or(std::string{domain::default_partition});
  in.check_name("partition", out.partition, bounds.name_bytes_max);
}

parsed<domain::fetch> parse_fetch(const request_context& request,
                                  const limits& bounds) {
  auto body = TRY(read_body(request));
  auto entries = TRY(read_entries(body));
  domain::fetch out;
  out.tenant = request.tenant;
  fields top{body, {}};
  auto wait = top
                .optional_integer("maxWaitMs", 0,
                                  accepted_max(request, fetch_wait_ms_max))
                .value_or(0);
  out.max_wait_ms = static_cast<uint32_t>(std::min(wait, fetch_wait_ms_max));
  out.min_bytes =
    static_cast<uint32_t>(top.optional_integer("minBytes", 0, fetch_bytes_max)
                            .value_or(out.min_bytes));
  TRY(top.status());
  if (entries.empty())
    return http_response{200, R"({"entries":[]})", {}};
  for (const auto& element : entries) {
    fields in{element, {"entries", out.entries.size()}};
    domain::fetch_entry entry;
    read_names(in, bounds, entry);
    entry.offset = static_cast<domain::offset_t>(
      in.required_integer("offset", 0, INT64_MAX));
    auto bytes = in.optional_integer("maxBytes", 1,
                                     accepted_max(request, fetch_bytes_max));
    entry.max_bytes = static_cast<uint32_t>(
      std::min(bytes.value_or(entry.max_bytes), fetch_bytes_max));
    TRY(in.status());
    out.entries.push_back(std::move(entry));
  }
  return out;
}

http_response render_fetch(const domain::fetch_reply& reply) {
  size_t bytes = 64;
  for (const auto& entry : reply.entries)
    for (const auto& record : entry.records)
      bytes += 160 + record.payload.size();
  json_writer out{bytes};
  out.begin_object().key("entries").begin_array();
  for (const auto& entry : reply.entries) {
    out.begin_object()
      .text("queue", entry.queue)
      .text("partition", entry.partition)
      .key("records")
      .begin_array();
    for (const auto& record : entry.records) {
      out.begin_object()
        .number("offset", record.offset)
        .text("transactionId", record.transaction_id)
        .raw("payload", record.payload);
      write_headers(out, record.headers);
      if (record.trace_id)
        out.id("traceId", *record.trace_id);
      if (!record.producer_sub.empty())
        out.text("producerSub", record.producer_sub);
      out.time("ts", record.created_at).end_object();
    }
    out.end_array()
      .number("highWatermark", entry.high_watermark)
      .number("logStartOffset", entry.log_start);
    if (!entry.error.empty())
      out.text("error", entry.error);
    out.end_object();
  }
  out.end_array().end_object();
  return {200, out.take(), {}};
}

parsed<domain::fetch_offsets>
parse_fetch_offsets(const request_context& request, const limits& bounds) {
  auto body = TRY(read_body(request));
  auto entries = TRY(read_entries(body));
  if (entries.empty())
    return http_response{200, R"({"entries":[]})", {}};
  domain::fetch_offsets out;
  out.tenant = request.tenant;
  for (const auto& element : entries) {
    fields in{element, {"entries", out.entries.size()}};
    domain::fetch_offset_entry entry;
    read_names(in, bounds, entry);
    if (auto timestamp = in.optional_time("timestamp"))
      entry.at = *timestamp;
    else
      in.fail("timestamp", "is required");
    TRY(in.status());
    out.entries.push_back(std::move(entry));
  }
  return out;
}

http_response render_fetch_offsets(const domain::fetch_offsets_reply& reply) {
  json_writer out{64 + reply.entries.size() * 128};
  out.begin_object().key("entries").begin_array();
  for (const auto& entry : reply.entries) {
    out.begin_object()
      .text("queue", entry.queue)
      .text("partition", entry.partition)
      .number("offset", entry.offset);
    if (!entry.error.empty())
      out.text("error", entry.error);
    out.end_object();
  }
  out.end_array().end_object();
  return {200, out.take(), {}};
}

constexpr std::string_view fetch_schemas = R"(
FetchedPartition = {
  queue: text
  partition: text
  error?: 'UNKNOWN_TOPIC_OR_PARTITION' | 'OFFSET_OUT_OF_RANGE'
  highWatermark: int "one past the newest message"
  logStartOffset: int
  records: [{offset: int, transactionId: text, payload: any, headers: Headers | null, ts: time,
    traceId?: uuid, producerSub?: text}] "the messages, in offset order"
}
)";

constexpr route fetch_routes[] = {
  {"POST",
   "/api/v1/fetch",
   access_level::read_only,
   scope_rule::command,
   handler<&parse_fetch, &render_fetch>,
   {.id = "fetch",
    .summary = "Reads partitions by offset",
    .body = R"({
     entries: [{queue: text, partition?: text | null,
       offset: 0.. "the first offset to read", maxBytes?: 1.. | null}]
     maxWaitMs?: 0.. | null "how long to wait for minBytes; at most 60000"
     minBytes?: 0.. | null})",
    .responses = "200: {entries: [FetchedPartition]}"}},
  {"POST",
   "/api/v1/fetch/offsets",
   access_level::read_only,
   scope_rule::command,
   handler<&parse_fetch_offsets, &render_fetch_offsets>,
   {.id = "findOffsets",
    .summary = "Finds the first offset at or after a time",
    .body = R"({entries: [{
     queue: text
     partition?: text | null
     timestamp?: text | int "a time, or milliseconds since 1970"}]})",
    .responses = R"(200: {entries: [{
     queue: text
     partition: text
     offset?: int "of the first message at or after the time"
     error?: 'UNKNOWN_TOPIC_OR_PARTITION'}]})"}},
};

} // namespace

resource fetch_resource() {
  return {fetch_routes, fetch_schemas};
}

} // namespace queen::net
