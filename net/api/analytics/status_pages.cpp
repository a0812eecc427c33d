// GET /api/v1/status and the routes below it: the current state of queues.

#include "actors/domain/stored_rows.hpp"
#include "actors/node/node.hpp"
#include "actors/protocol/state_encryption.hpp"
#include "actors/query/queue_view.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/analytics/gather_history.hpp"
#include "net/api/approximate.hpp"
#include "net/api/queue_not_found.hpp"
#include "net/api/queues/configure.hpp"
#include "net/api/route.hpp"
#include "net/metrics/backlog_scan.hpp"

#include <algorithm>

namespace queen::net {

namespace {

namespace queries = actors::queries;
using domain::queue_record;

constexpr size_t partitions_max = 1000;
constexpr domain::time_us status_hour_us = 3'600'000'000;

struct queue_filter {
  std::optional<std::string> queue, name_space, task;

  explicit queue_filter(query_reader& in)
    : queue(in.text("queue")), name_space(in.text("namespace")),
      task(in.text("task")) {}
  bool selects(const queue_record& record) const {
    return (!queue || *queue == record.name) &&
           (!name_space || *name_space == record.name_space) &&
           (!task || *task == record.task);
  }
};

void write_messages(json_writer& out, const queries::depth_totals& totals,
                    uint64_t dead) {
  out.key("messages")
    .begin_object()
    .number("total", totals.retained)
    .number("pending", totals.ready())
    .number("processing", totals.processing)
    .number("completed", totals.retained - totals.pending)
    .number("deadLetter", dead)
    .number("unread", totals.unread);
  write_approximate(out, totals.approximate);
}

void write_listed(json_writer& out, const persistence::store& store,
                  domain::time_us now, const queue_record& queue) {
  auto totals = queries::queue_view{store, now, queue}.totals();
  auto dead = queries::count_dead_letters(store, queue.id);
  out.begin_object()
    .digits("id", queue.id)
    .text("name", queue.name)
    .text("namespace", queue.name_space)
    .text("task", queue.task)
    .time("createdAt", queue.created_at)
    .number("partitions", totals.partitions);
  write_messages(out, totals, dead);
  out.end_object()
    .number("pending", totals.ready())
    .number("processing", totals.processing)
    .number("completed", totals.retained - totals.pending)
    .number("deadLetter", dead)
    .end_object();
}

parsed<local_query> list_queue_status(const request_context& request) {
  query_reader in{request.query};
  queue_filter filter{in};
  auto limit = in.integer("limit", 1, INT32_MAX).value_or(100);
  auto offset = in.integer("offset", 0, INT32_MAX).value_or(0);
  TRY(in.status());
  return [=, tenant = request.tenant](const persistence::store& store,
                                      domain::time_us now) {
    json_writer out{8192};
    out.begin_object().key("queues").begin_array();
    int64_t index = 0;
    for (auto& queue : queries::queues_of(store, tenant))
      if (filter.selects(queue) && index++ >= offset && index <= offset + limit)
        write_listed(out, store, now, queue);
    out.end_array()
      .key("pagination")
      .begin_object()
      .number("limit", static_cast<uint64_t>(limit))
      .number("offset", static_cast<uint64_t>(offset))
      .end_object()
      .end_object();
    return http_response{200, out.take(), {}};
  };
}

// -- one queue ----------------------------------------------------------------

void write_partition(json_writer& out, const persistence::store& store,
                     domain::queue_id queue,
                     const queries::partition_depth& depth) {
  auto partition = domain::read_row<domain::partition_row>(
    store, domain::key::partition(queue, depth.partition));
  auto prefix = domain::key::appends_of(queue, depth.partition);
  auto times = queries::times_of(store, queue, depth.partition);
  auto start = partition ? partition->log_start : 0;
  out.begin_object()
    .digits("id", depth.partition)
    .text("name", depth.name)
    .time("createdAt", times.first);
  write_messages(out,
                 {1, depth.retained, depth.pending, depth.processing,
                  depth.unread, 0, 0, depth.approximate},
                 0);
  out.end_object()
    .key("stats")
    .begin_object()
    .number("total", depth.retained)
    .number("pending", depth.ready())
    .number("processing", depth.processing)
    .number("completed", depth.retained - depth.pending)
    .number("deadLetter", 0)
    .number("unread", depth.unread)
    .end_object()
    .number("retainedBytes", bytes_in(store, prefix))
    .key("cursor")
    .begin_object()
    .number("totalConsumed", start + depth.retained - depth.pending)
    .end_object()
    .time("lastActivity", partition ? partition->last_at : 0)
    .time("oldestMessage", times.oldest)
    .time("newestMessage", times.newest)
    .end_object();
}

parsed<local_query> show_queue_status(const request_context& request,
                                      const limits& bounds) {
  auto& name = request.path.at(0);
  query_reader in{request.query};
  auto partitions = in.boolean("includePartitions").value_or(true);
  if (auto problem = path_name_problem("queue", name, bounds); !problem.empty())
    in.fail(problem);
  TRY(in.status());
  return [=, tenant = request.tenant](const persistence::store& store,
                                      domain::time_us now) {
    auto queue = queries::queue_named(store, tenant, name);
    if (!queue)
      return queue_not_found(name);
    const auto depths = queries::depth_of(store, now, *queue, std::nullopt,
                                          {0, partitions ? partitions_max : 0});
    const auto sum = queries::queue_view{store, now, *queue}.totals();
    json_writer out{8192};
    out.begin_object()
      .key("queue")
      .begin_object()
      .digits("id", queue->id)
      .text("name", queue->name)
      .text("namespace", queue->name_space)
      .text("task", queue->task)
      .time("createdAt", queue->created_at)
      .key("config");
    write_options(out, actors::reported_options(store, queue->options));
    out.end_object()
      .key("totals")
      .begin_object()
      .number("partitions", sum.partitions)
      .number("consumed", sum.retained - sum.pending);
    write_messages(out, sum, queries::count_dead_letters(store, queue->id));
    out.null("failed")
      .end_object()
      .end_object()
      .key("partitions")
      .begin_array();
    for (const auto& depth : depths)
      write_partition(out, store, queue->id, depth);
    out.end_array()
      .boolean("partitionsTruncated", depths.size() < sum.partitions)
      .end_object();
    return http_response{200, out.take(), {}};
  };
}

// -- the overview -------------------------------------------------------------

usage counts_in(const usage_map& rows, const std::set<std::string>* queues) {
  usage out;
  for (auto& [key, row] : rows) {
    if (queues && queues->count(key.queue) == 0)
      continue;
    auto counts = row;
    counts.set_sampled({});
    out.add(counts);
  }
  return out;
}

void write_throughput(json_writer& out, const gathered_history& history,
                      const std::set<std::string>* queues) {
  out.key("throughput").begin_array();
  for (auto bucket : history.window.buckets()) {
    out.begin_object().time("timestamp", minute_to_time(bucket));
    auto entry = history.buckets.find(bucket);
    if (entry == history.buckets.end()) {
      out.null("ingested")
        .null("processed")
        .null("ingestedPerSecond")
        .null("processedPerSecond")
        .end_object();
      continue;
    }
    auto row = counts_in(entry->second, queues);
    out.number("ingested", row[metric::push_messages])
      .number("processed", row[metric::ack_success]);
    write_per_second(out, "ingestedPerSecond", row[metric::push_messages],
                     history.window.elapsed_minutes(bucket));
    write_per_second(out, "processedPerSecond", row[metric::ack_success],
                     history.window.elapsed_minutes(bucket));
    out.end_object();
  }
  out.end_array();
}

http_response render_overview(const persistence::store& store,
                              domain::time_us now, const domain::uuid& tenant,
                              const queue_filter& filter,
                              const gathered_history& history) {
  queries::depth_totals totals;
  uint64_t dead = 0, leases = 0;
  std::set<std::string> names;
  for (auto& queue : queries::queues_of(store, tenant)) {
    if (!filter.selects(queue))
      continue;
    names.insert(queue.name);
    const queries::queue_view view{store, now, queue};
    totals.add(view.totals());
    dead += queries::count_dead_letters(store, queue.id);
    for (auto& [group, subscription] : view.readers())
      leases += view.backlog(group, {}, 0).leases;
  }
  usage window;
  for (auto& [bucket, bucket_rows] : history.buckets)
    window.add(counts_in(bucket_rows, &names));
  json_writer out{16384};
  out.begin_object();
  write_window(out, history.window);
  out.number("pointCount", history.buckets.size());
  write_throughput(out, history, &names);
  out.number("queues", names.size());
  write_messages(out, totals, dead);
  out.end_object()
    .key("leases")
    .begin_object()
    .number("active", leases)
    .end_object()
    .key("deadLetterQueue")
    .begin_object()
    .number("total", dead)
    .end_object()
    .key("workers")
    .begin_array();
  for (auto& node : history.nodes)
    out.begin_object()
      .text("hostname", node.hostname)
      .number("workerId", 0)
      .time("lastSeen", now)
      .end_object();
  out.end_array()
    .key("errors")
    .begin_object()
    .number("ackFailed", window[metric::ack_failed])
    .end_object();
  write_missing(out, history);
  return {200, out.end_object().take(), {}};
}

parsed<node_task> show_status_overview(const request_context& request) {
  query_reader in{request.query};
  queue_filter filter{in};
  auto window = read_window(in, request.now);
  TRY(in.status());
  history_request query;
  query.tenant = request.tenant;
  return node_task{[=, now = request.now](const node_services& services,
                                          const response_callback& respond) {
    gather_history(
      services, window, query, [=](const gathered_history& history) {
        auto store = services.node.rows(services.group_of(query.tenant));
        services.read([=] {
          respond(render_overview(*store, now, query.tenant, filter, history));
        });
      });
  }};
}

parsed<node_task> show_message_series(const request_context& request) {
  query_reader in{request.query};
  auto interval = in.text("interval").value_or("hour");
  uint32_t minutes = interval == "minute" ? 1
                     : interval == "hour" ? 60
                     : interval == "day"  ? 1440
                                          : 0;
  if (minutes == 0)
    in.fail("interval must be minute, hour or day");
  TRY(in.status());
  time_window window{request.now - 24 * status_hour_us, request.now, minutes};
  history_request query;
  query.tenant = request.tenant;
  return node_task{
    [=](const node_services& services, const response_callback& respond) {
      gather_history(
        services, window, query, [=](const gathered_history& history) {
          json_writer out{16384};
          out.begin_object().key("dataPoints").begin_array();
          for (auto bucket : window.buckets()) {
            auto entry = history.buckets.find(bucket);
            out.begin_object().time("timestamp", minute_to_time(bucket));
            if (entry == history.buckets.end())
              out.null("messages");
            else
              out.number("messages", counts_in(entry->second,
                                               nullptr)[metric::push_messages]);
            out.end_object();
          }
          out.end_array()
            .text("interval", interval)
            .time("from", window.from)
            .time("to", window.to);
          write_missing(out, history);
          respond({200, out.end_object().take(), {}});
        });
    }};
}

constexpr std::string_view status_pages_schemas = R"(
TimeRange = {from: time, to: time}
StatusMessages = {
  total: int "the number of retained messages"
  pending: int
  processing: int
  completed: int
  deadLetter: int
  unread: int | null
  approximate?: bool
  failed?: int | null "not counted; null"
}
StatusQueue = {
  id: digits "the queue's id"
  name: text "the queue's name"
  namespace: text
  task: text
  createdAt: time
  partitions: int
  messages: StatusMessages
  pending: int
  processing: int
  completed: int
  deadLetter: int
}
)";

constexpr std::string_view status_pages_window_query = R"({
  from?: text "a time; default one hour ago"
  to?: text "a time; default now"
})";

constexpr route status_pages_routes[] = {
  {"GET",
   "/api/v1/status",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_status_overview>,
   {.id = "getStatus",
    .summary = "Returns a summary of queues, throughput and nodes",
    .query = R"({
         queue?: text "selects only this queue",
         namespace?: text "selects queues with this namespace label",
         task?: text "selects queues with this task label"})",
    .shared_query = status_pages_window_query,
    .responses = R"(200: {
     timeRange: TimeRange
     bucketMinutes: int
     pointCount: int
     throughput: [{
       timestamp: time
       ingested: int | null
       processed: int | null
       ingestedPerSecond: number | null
       processedPerSecond: number | null}]
     queues: int "the number of queues"
     messages: StatusMessages
     leases: {active: int}
     deadLetterQueue: {total: int "the number of dead letters"} "dead letter
       counts"
     workers: [{hostname: text, workerId: int "always 0", lastSeen: time}]
     errors: {ackFailed: int}
     nodesMissing: [int]})"}},
  {"GET",
   "/api/v1/status/queues",
   access_level::read_only,
   scope_rule::denied,
   handler<&list_queue_status>,
   {.id = "listQueueStatus",
    .summary = "Lists the message counts of each queue",
    .query = R"({
     queue?: text "selects only this queue"
     namespace?: text "selects queues with this namespace label"
     task?: text "selects queues with this task label"
     limit?: int "the maximum number of queues; default 100"
     offset?: int "the number of results to skip"})",
    .responses = "200: {queues: [StatusQueue], pagination: Page}"}},
  {"GET",
   "/api/v1/status/queues/:queue",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_queue_status>,
   {.id = "getQueueStatus",
    .summary = "Returns the message counts of a queue and its partitions",
    .query = "{includePartitions?: bool}",
    .responses = R"(200: {
     queue: {
       id: digits "the queue's id"
       name: text "the queue's name"
       namespace: text
       task: text
       createdAt: time
       config: QueueOptions} "the queue and its options"
     totals: {partitions: int,
       consumed: int "retained messages that were consumed",
       messages: StatusMessages}
     partitions: [{
       id: digits "the partition's id"
       name: text "the partition's name"
       createdAt: time | null
       messages: StatusMessages
       stats: StatusMessages
       retainedBytes: int
       cursor: {totalConsumed: int}
       lastActivity: time | null
       oldestMessage: time | null
       newestMessage: time | null}] "one element per listed partition"
     partitionsTruncated: bool})"}},
  {"GET",
   "/api/v1/status/analytics",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_message_series>,
   {.id = "getMessageCounts",
    .summary = "Returns pushed messages over the last 24 hours",
    .query = "{interval?: 'minute' | 'hour' | 'day'}",
    .responses = R"(200: {
     dataPoints: [{timestamp: time, messages: int | null "messages pushed"}]
     interval: text
     from: time
     to: time
     nodesMissing: [int]})"}},
};

} // namespace

resource status_pages_resource() {
  return {status_pages_routes, status_pages_schemas};
}

} // namespace queen::net
