// Routes under /api/v1/traces: annotations that applications attach to
// messages.

#include "actors/query/traces.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/fields.hpp"
#include "net/api/route.hpp"
#include "net/api/scope.hpp"

#include <algorithm>
#include <charconv>

namespace queen::net {

namespace {

namespace queries = actors::queries;

constexpr size_t trace_names_max = 64; // per trace
constexpr int64_t trace_page_max = 1000;

domain::partition_id parse_trace_partition(const std::string& digits) {
  domain::partition_id out = 0;
  auto end = digits.data() + digits.size();
  auto parsed_number = std::from_chars(digits.data(), end, out);
  return parsed_number.ec == std::errc{} && parsed_number.ptr == end ? out : 0;
}

/// Reads `traceNames`, which is one name or an array of names.
std::vector<std::string> read_trace_names(json_value root, fields& in,
                                          const limits& bounds) {
  std::vector<std::string> out;
  auto given = root.present("traceNames");
  if (!given)
    return out;
  auto add = [&](json_value element) {
    auto name = element.text();
    if (!name || name->empty() || name->size() > bounds.name_bytes_max)
      in.fail("traceNames", "must be a name, or a list of at most 64, each of "
                            "1 to 1024 bytes");
    else if (!std::ranges::contains(out, *name))
      out.push_back(std::move(*name));
    return !in.failed();
  };
  if (given->is(json_kind::array))
    given->each(add);
  else
    add(*given);
  if (out.size() > trace_names_max)
    in.fail("traceNames", "has more than 64 names");
  return out;
}

queries::page_range read_page(const request_context& request, query_reader& in,
                              size_t default_limit) {
  queries::page_range out;
  out.limit =
    read_page_limit(request, in, trace_page_max).value_or(default_limit);
  out.offset =
    static_cast<size_t>(in.integer("offset", 0, UINT32_MAX).value_or(0));
  return out;
}

void write_page(json_writer& out, uint64_t total,
                const queries::page_range& page) {
  out.number("total", total)
    .key("pagination")
    .begin_object()
    .number("limit", page.limit)
    .number("offset", page.offset)
    .end_object()
    .end_object();
}

void write_names(json_writer& out, std::string_view key,
                 const std::vector<std::string>& names) {
  out.key(key).begin_array();
  for (auto& name : names)
    out.text(name);
  out.end_array();
}

void write_traces(json_writer& out, std::string_view key,
                  const std::vector<domain::trace_row>& traces) {
  out.key(key).begin_array();
  for (auto& row : traces) {
    auto& trace = row.record;
    out.begin_object()
      .id("traceId", trace.id)
      .id("trace_id", trace.id)
      .text("transactionId", trace.transaction_id)
      .digits("partitionId", trace.partition)
      .text("consumerGroup", trace.group)
      .text("eventType", trace.event_type)
      .time("createdAt", row.created_at)
      .raw("data", trace.data.view);
    write_names(out, "names", trace.names);
    write_names(out, "trace_names", trace.names);
    out.text("queue_name", trace.queue)
      .text("partition_name", trace.partition_name);
    for (auto unknown : {"worker", "worker_id", "messageId", "message_id"})
      out.null(unknown);
    out.end_object();
  }
  out.end_array();
}

http_response render_page(const queries::trace_page& found,
                          const queries::page_range& page) {
  size_t bytes = 256;
  for (auto& row : found.traces)
    bytes += 1200 + 2 * row.record.data.view.size();
  json_writer out{bytes};
  out.begin_object();
  write_traces(out, "traces", found.traces);
  write_traces(out, "events", found.traces);
  write_page(out, found.total, page);
  return {200, out.take(), {}};
}

parsed<domain::add_trace> parse_trace(const request_context& request,
                                      const limits& bounds, id_source& ids) {
  auto body = TRY(read_body(request));
  fields in{body, {}};
  domain::add_trace out;
  out.tenant = request.tenant;
  auto& trace = out.record;
  trace.id = ids.next_sortable();
  trace.transaction_id = in.required_text("transactionId");
  in.check_length("transactionId", trace.transaction_id,
                  transaction_id_bytes_max);
  trace.partition = parse_trace_partition(in.required_text("partitionId"));
  if (auto group = in.optional_text("consumerGroup"))
    trace.group = std::move(*group);
  in.check_length("consumerGroup", trace.group, bounds.name_bytes_max);
  if (auto type = in.optional_text("eventType"))
    trace.event_type = std::move(*type);
  in.check_length("eventType", trace.event_type, bounds.name_bytes_max);
  trace.names = read_trace_names(body, in, bounds);
  if (auto data = in.any("data"))
    trace.data = data->raw_slice();
  else
    in.fail("data", "is required");
  TRY(in.status());
  return out;
}

http_response render_trace(const domain::add_trace& command,
                           const domain::count_reply& reply) {
  if (!reply.found)
    return error_response(errc::not_found, "Partition not found");
  json_writer out;
  out.begin_object()
    .boolean("success", true)
    .id("traceId", command.record.id)
    .end_object();
  return {201, out.take(), {}};
}

parsed<local_query> list_traces(const request_context& request) {
  query_reader in{request.query};
  auto page = read_page(request, in, 200);
  TRY(in.status());
  return [tenant = request.tenant,
          partition = parse_trace_partition(request.path.at(0)),
          id = request.path.at(1), scope = scope_of(request),
          page](const persistence::store& store, domain::time_us) {
    if (auto queue = queue_of_partition(store, tenant, partition);
        queue && !scope.allows_queue(*queue))
      return render_error(id_outside_scope("partition"));
    return render_page(
      queries::traces_of(store, tenant, partition, id, page, scope), page);
  };
}

parsed<local_query> list_traces_named(const request_context& request) {
  query_reader in{request.query};
  auto page = read_page(request, in, 100);
  TRY(in.status());
  return [tenant = request.tenant, name = request.path.at(0),
          page](const persistence::store& store, domain::time_us) {
    return render_page(queries::traces_named(store, tenant, name, page), page);
  };
}

parsed<local_query> list_trace_names(const request_context& request) {
  query_reader in{request.query};
  auto page = read_page(request, in, 50);
  TRY(in.status());
  return [tenant = request.tenant, page](const persistence::store& store,
                                         domain::time_us) {
    auto found = queries::trace_names(store, tenant, page);
    json_writer out{256 + found.names.size() * 160};
    out.begin_object().key("trace_names").begin_array();
    for (auto& entry : found.names)
      out.begin_object()
        .text("trace_name", entry.name)
        .number("trace_count", entry.traces)
        .number("message_count", entry.messages)
        .time("last_seen", entry.last_seen)
        .end_object();
    out.end_array();
    write_page(out, found.total, page);
    return http_response{200, out.take(), {}};
  };
}

constexpr std::string_view traces_schemas = R"(
Trace = {
  traceId: uuid "the trace's id"
  trace_id: uuid "the trace's id"
  transactionId: text
  partitionId: digits
  consumerGroup: text
  eventType: text
  createdAt: time
  data: any "the application's trace data"
  names: [text]
  trace_names: [text]
  queue_name: text
  partition_name: text
  worker: null "always null"
  worker_id: null "always null"
  messageId: null "always null"
  message_id: null "always null"
}
Traces = {traces: [Trace] "the traces, oldest first",
  events: [Trace] "alias of traces",
  total: int "the number of matches on all pages", pagination: Page}
)";

constexpr std::string_view trace_page_query =
  R"({
         limit?: int "the maximum number of results, at most 1000",
         offset?: int "the number of results to skip"})";

constexpr route traces_routes[] = {
  {"POST",
   "/api/v1/traces",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_trace, &render_trace>,
   {.id = "addTrace",
    .summary = "Records an event about a message",
    .body = R"({
     transactionId: text
     partitionId: text
     data: any "the application's trace data"
     consumerGroup?: text | null
     eventType?: text | null
     traceNames?: text | [text] | null "names that link traces across messages"})",
    .responses = R"(201: {success: bool, traceId: uuid "the trace's id"})"}},
  {"GET",
   "/api/v1/traces/names",
   access_level::read_only,
   scope_rule::denied,
   handler<&list_trace_names>,
   {.id = "listTraceNames",
    .summary = "Lists trace names, most recently seen first",
    .query = trace_page_query,
    .responses = R"(200: {
     trace_names: [{trace_name: text, trace_count: int, message_count: int, last_seen: time}]
     total: int "the number of matches on all pages"
     pagination: Page})"}},
  {"GET",
   "/api/v1/traces/by-name/*name",
   access_level::read_only,
   scope_rule::denied,
   handler<&list_traces_named>,
   {.id = "listTracesByName",
    .summary = "Lists the traces with a name",
    .query = trace_page_query,
    .responses = "200: Traces"}},
  {"GET",
   "/api/v1/traces/:partitionId/*transactionId",
   access_level::read_only,
   scope_rule::handler,
   handler<&list_traces>,
   {.id = "listTraces",
    .summary = "Lists the traces of a message",
    .query = trace_page_query,
    .responses = "200: Traces"}},
};

} // namespace

resource traces_resource() {
  return {traces_routes, traces_schemas};
}

} // namespace queen::net
