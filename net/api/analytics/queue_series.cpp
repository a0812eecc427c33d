// Time series of queue and consumer group activity.

#include "actors/domain/stored_rows.hpp"
#include "actors/node/node.hpp"
#include "actors/query/positions.hpp"
#include "net/api/analytics/gather_history.hpp"
#include "net/api/queue_not_found.hpp"
#include "net/api/route.hpp"
#include "net/metrics/commit_latency.hpp"

#include "config/json/json_writer.hpp"
#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace queen::net {

namespace {

namespace queries = actors::queries;

bool queue_exists(const node_services& services, const domain::uuid& tenant,
                  const std::string& queue) {
  return queries::queue_named(services.node.store(services.group_of(tenant)),
                              tenant, queue)
    .has_value();
}

/// Renders a route's response from the gathered history.
using history_renderer =
  std::function<http_response(const gathered_history& history)>;

parsed<node_task> history_route(const request_context& request,
                                query_reader& in, history_request query,
                                history_renderer write) {
  auto window = read_window(in, request.now);
  TRY(in.status());
  query.tenant = request.tenant;
  return node_task{
    [=](const node_services& services, const response_callback& respond) {
      if (!query.queue.empty() &&
          !queue_exists(services, query.tenant, query.queue))
        return respond(queue_not_found(query.queue));
      gather_history(services, window, query,
                     [=](const auto& history) { respond(write(history)); });
    }};
}

void write_counts(json_writer& out, const usage& row) {
  out.number("pushMessages", row[metric::push_messages])
    .number("pushRequests", row[metric::push_requests])
    .number("popMessages", row[metric::pop_messages])
    .number("popEmpty", row[metric::pop_empty])
    .number("ackRequests", row[metric::ack_requests])
    .number("ackSuccess", row[metric::ack_success])
    .number("ackFailed", row[metric::ack_failed])
    .number("fetchMessages", row[metric::fetch_messages])
    .number("transactions", row[metric::transactions]);
}

void write_ops(json_writer& out, int64_t bucket, const std::string& queue,
               const usage& row, double minutes) {
  out.begin_object()
    .time("bucket", minute_to_time(bucket))
    .text("queueName", queue);
  write_counts(out, row);
  out.number("partitionsCreated", row[metric::partitions_created])
    .number("partitionsDeleted", row[metric::partitions_deleted]);
  if (row[metric::sampled] != 0)
    out.number("partitionCount", row[metric::partitions]);
  else
    out.null("partitionCount");
  write_lag(out, row);
  out.number("parkedCount", row[metric::pop_waited]);
  write_per_second(out, "pushPerSecond", row[metric::push_messages], minutes);
  write_per_second(out, "popPerSecond", row[metric::pop_messages], minutes);
  write_per_second(out, "ackPerSecond", row[metric::ack_success], minutes);
  write_per_second(out, "emptyPerSecond", row[metric::pop_empty], minutes);
  write_per_second(out, "fetchPerSecond", row[metric::fetch_messages], minutes);
  out.end_object();
}

/// Writes a bucket during which no node was running.
void write_empty_ops(json_writer& out, int64_t bucket,
                     const std::string& queue) {
  out.begin_object()
    .time("bucket", minute_to_time(bucket))
    .text("queueName", queue);
  for (auto name : {"pushMessages",      "pushRequests",      "popMessages",
                    "popEmpty",          "ackRequests",       "ackSuccess",
                    "ackFailed",         "fetchMessages",     "transactions",
                    "partitionsCreated", "partitionsDeleted", "partitionCount",
                    "avgLagMs",          "maxLagMs",          "parkedCount",
                    "pushPerSecond",     "popPerSecond",      "ackPerSecond",
                    "emptyPerSecond",    "fetchPerSecond"})
    out.null(name);
  out.end_object();
}

std::set<std::string> queues_in(const gathered_history& history) {
  std::set<std::string> out;
  for (auto& [bucket, rows] : history.buckets)
    for (auto& [key, row] : rows)
      if (!key.queue.empty())
        out.insert(key.queue);
  return out;
}

/// Writes the backlog of all queues together; null for buckets without a
/// backlog scan.
void write_backlog(json_writer& out, const gathered_history& history) {
  out.key("backlog").begin_array();
  for (auto bucket : history.window.buckets()) {
    usage sum;
    if (auto entry = history.buckets.find(bucket);
        entry != history.buckets.end())
      for (auto& [key, row] : entry->second)
        if (key.group.empty() && row[metric::sampled] != 0) {
          sum[metric::sampled] = 1;
          sum[metric::pending] += row[metric::pending];
          sum[metric::processing] += row[metric::processing];
        }
    out.begin_object().time("bucket", minute_to_time(bucket));
    if (sum[metric::sampled] != 0)
      out.number("pending", sum[metric::pending])
        .number("processing", sum[metric::processing]);
    else
      out.null("pending").null("processing");
    out.end_object();
  }
  out.end_array();
}

http_response write_queue_ops(const gathered_history& history,
                              const std::string& queue, bool series) {
  auto queues = queues_in(history);
  if (!queue.empty())
    queues = {queue};
  json_writer out{65536};
  out.begin_object();
  write_window(out, history.window);
  out.key("queues").begin_array();
  for (auto& name : queues)
    out.text(name);
  out.end_array();
  write_missing(out, history);
  write_backlog(out, history);
  out.key("series").begin_array();
  for (auto bucket :
       series ? history.window.buckets() : std::vector<int64_t>{}) {
    auto entry = history.buckets.find(bucket);
    if (entry == history.buckets.end()) {
      if (!queue.empty())
        write_empty_ops(out, bucket, queue);
      continue;
    }
    if (!queue.empty() && entry->second.empty())
      write_ops(out, bucket, queue, {}, history.window.elapsed_minutes(bucket));
    for (auto& [key, row] :
         entry->second) // only queues with activity have rows
      if (!key.queue.empty())
        write_ops(out, bucket, key.queue, row,
                  history.window.elapsed_minutes(bucket));
  }
  return {200, out.end_array().end_object().take(), {}};
}

http_response write_group_ops(const gathered_history& history,
                              const std::string& queue,
                              const std::string& group) {
  json_writer out{32768};
  out.begin_object();
  write_window(out, history.window);
  out.text("queueName", queue).text("consumerGroup", group);
  write_missing(out, history);
  out.key("series").begin_array();
  for (auto bucket : history.window.buckets()) {
    out.begin_object().time("bucket", minute_to_time(bucket));
    auto entry = history.buckets.find(bucket);
    if (entry == history.buckets.end()) {
      for (auto name : {"lag", "lagSeconds", "popMessages", "popEmpty",
                        "ackRequests", "ackSuccess", "ackFailed", "deadLetter"})
        out.null(name);
      out.end_object();
      continue;
    }
    usage row;
    for (auto& [key, counters] : entry->second)
      if (key.group == group)
        row = counters;
    if (row[metric::sampled] != 0)
      out.number("lag", row[metric::group_lag])
        .number("lagSeconds", row[metric::group_lag_ms] / 1000);
    else
      out.null("lag").null("lagSeconds");
    out.number("popMessages", row[metric::pop_messages])
      .number("popEmpty", row[metric::pop_empty])
      .number("ackRequests", row[metric::ack_requests])
      .number("ackSuccess", row[metric::ack_success])
      .number("ackFailed", row[metric::ack_failed])
      .number("deadLetter", row[metric::dead_letters]);
    out.end_object();
  }
  return {200, out.end_array().end_object().take(), {}};
}

http_response write_queue_lag(const gathered_history& history) {
  json_writer out{16384};
  out.begin_array();
  for (auto at = history.buckets.rbegin(); at != history.buckets.rend(); ++at)
    for (auto& [key, row] : at->second) {
      if (row[metric::pop_messages] == 0 || key.queue.empty())
        continue;
      out.begin_object()
        .text("queueName", key.queue)
        .number("popCount", row[metric::pop_messages]);
      write_lag(out, row);
      out.number("bucketMinutes", history.window.bucket_minutes)
        .time("bucketTime", minute_to_time(at->first))
        .end_object();
    }
  return {200, out.end_array().take(), {}};
}

http_response write_parked(const gathered_history& history) {
  json_writer out{16384};
  out.begin_object();
  write_window(out, history.window);
  write_missing(out, history);
  out.key("series").begin_array();
  for (auto& node : history.nodes)
    for (auto& bucket : node.periods)
      for (auto& [key, row] : bucket.rows)
        if (row[metric::pop_waited] != 0 && !key.queue.empty())
          out.begin_object()
            .time("bucket", minute_to_time(bucket.start_minute))
            .text("queueName", key.queue)
            .text("hostname", node.hostname)
            .number("workerId", 0)
            .number("parkedCount", row[metric::pop_waited])
            .end_object();
  out.end_array().key("replicas").begin_array();
  for (auto& node : history.nodes)
    out.begin_object()
      .text("hostname", node.hostname)
      .number("workerId", 0)
      .end_object();
  return {200, out.end_array().end_object().take(), {}};
}

http_response write_commit_latency(const gathered_history& history) {
  json_writer out{16384};
  out.begin_object();
  write_window(out, history.window);
  write_missing(out, history);
  out.key("series").begin_array();
  for (auto bucket : history.window.buckets()) {
    auto entry = history.buckets.find(bucket);
    usage sum;
    if (entry != history.buckets.end())
      for (auto& [key, row] : entry->second)
        sum.add(row);
    const auto latency = commit_latency_of(sum);
    out.begin_object().time("bucket", minute_to_time(bucket));
    if (entry == history.buckets.end())
      out.null("commits");
    else
      out.number("commits", latency.commits);
    for (auto [name, us] : {std::pair{"avgMs", latency.mean_us},
                            {"p50Ms", latency.p50_us},
                            {"p99Ms", latency.p99_us},
                            {"maxMs", latency.max_us}})
      out.raw(name,
              latency.commits == 0 ? "null" : fmt::format("{:.2f}", us / 1000));
    out.end_object();
  }
  return {200, out.end_array().end_object().take(), {}};
}

parsed<node_task> show_commit_latency(const request_context& request) {
  query_reader in{request.query};
  return history_route(request, in, {}, &write_commit_latency);
}

parsed<node_task> show_queue_ops(const request_context& request) {
  query_reader in{request.query};
  history_request query;
  query.queue = in.text("queue").value_or("");
  return history_route(
    request, in, query,
    [queue = query.queue, series = in.boolean("series").value_or(true)](
      const auto& history) { return write_queue_ops(history, queue, series); });
}

parsed<node_task> show_group_ops(const request_context& request) {
  query_reader in{request.query};
  history_request query;
  query.groups = true;
  query.queue = in.text("queue").value_or("");
  auto group = in.text("group").value_or("");
  if (query.queue.empty() || group.empty())
    in.fail("queue and group must both be named");
  return history_route(request, in, query,
                       [queue = query.queue, group](const auto& history) {
                         return write_group_ops(history, queue, group);
                       });
}

parsed<node_task> show_queue_lag(const request_context& request) {
  query_reader in{request.query};
  history_request query;
  query.queue = in.text("queue").value_or("");
  return history_route(request, in, query, &write_queue_lag);
}

parsed<node_task> show_parked(const request_context& request) {
  query_reader in{request.query};
  history_request query;
  query.queue = in.text("queue").value_or("");
  return history_route(request, in, query, &write_parked);
}

// -- partition liveness -------------------------------------------------------

constexpr domain::time_us liveness_hour_us = 3'600'000'000;
constexpr int64_t listed_queues_max = 200;

struct liveness_request {
  domain::uuid tenant;
  std::optional<std::string> queue, name_space, task;
  size_t limit = 20;

  bool selects(const domain::queue_record& record) const {
    return (!queue || *queue == record.name) &&
           (!name_space || *name_space == record.name_space) &&
           (!task || *task == record.task);
  }
};

void write_partition_liveness(json_writer& out, const persistence::store& store,
                              domain::time_us now,
                              const domain::queue_record& queue,
                              const gathered_history& day) {
  uint64_t total = 0, hour = 0, today = 0, week = 0;
  domain::time_us oldest = 0, newest = 0;
  const auto cursor =
    domain::scan_prefix(store, domain::key::partitions_of(queue.id));
  for (; cursor->valid(); cursor->next()) {
    auto partition = domain::stored_row<domain::partition_row>(cursor->value());
    auto last = partition.last_at;
    ++total;
    hour += last > now - liveness_hour_us;
    today += last > now - 24 * liveness_hour_us;
    week += last > now - 168 * liveness_hour_us;
    newest = std::max(newest, last);
    if (last != 0)
      oldest = oldest == 0 ? last : std::min(oldest, last);
  }
  uint64_t created = 0;
  for (auto& [bucket, bucket_rows] : day.buckets)
    if (auto row = bucket_rows.find({queue.tenant, queue.name, {}});
        row != bucket_rows.end())
      created += row->second[metric::partitions_created];
  auto sample = day.latest.find({queue.tenant, queue.name, {}});
  out.begin_object()
    .text("queue", queue.name)
    .text("namespace", queue.name_space)
    .text("task", queue.task)
    .number("partitions", total)
    .number("live1h", hour)
    .number("live24h", today)
    .number("live7d", week)
    .number("created24h", created)
    .time("oldestWriteAt", oldest)
    .time("newestWriteAt", newest);
  if (sample != day.latest.end())
    out.number("pending", sample->second[metric::pending]);
  else
    out.null("pending"); // no backlog scan yet
  out.end_object();
}

parsed<node_task> show_partition_liveness(const request_context& request) {
  query_reader in{request.query};
  liveness_request query{request.tenant, in.text("queue"), in.text("namespace"),
                         in.text("task")};
  auto limit = in.integer("limit", 1, accepted_max(request, listed_queues_max))
                 .value_or(20);
  query.limit = static_cast<size_t>(std::min(limit, listed_queues_max));
  TRY(in.status());
  time_window day{request.now - 24 * liveness_hour_us, request.now, 15};
  history_request counts;
  counts.tenant = request.tenant;
  counts.queue = query.queue.value_or("");
  return node_task{[=, now = request.now](const node_services& services,
                                          const response_callback& respond) {
    gather_history(services, day, counts, [=](const gathered_history& history) {
      auto store = services.node.rows(services.group_of(query.tenant));
      auto write = [=] {
        json_writer out{4096};
        out.begin_object().time("capturedAt", now).key("rows").begin_array();
        size_t listed = 0;
        for (auto& queue : queries::queues_of(*store, query.tenant))
          if (query.selects(queue) && listed++ < query.limit)
            write_partition_liveness(out, *store, now, queue, history);
        respond({200, out.end_array().end_object().take(), {}});
      };
      services.read(write);
    });
  }};
}

constexpr std::string_view queue_series_schemas = R"(
QueueOps = {
  timeRange: TimeRange
  bucketMinutes: int
  queues: [text] "the names of the queues"
  nodesMissing: [int]
  backlog: [{bucket: time, pending: int | null,
    processing: int | null}] "unconsumed messages by time bucket"
  series: [{
    bucket: time
    queueName: text
    pushRequests: int | null
    pushMessages: int | null
    popMessages: int | null
    popEmpty: int | null
    ackRequests: int | null
    ackSuccess: int | null
    ackFailed: int | null
    fetchMessages: int | null
    transactions: int | null
    partitionsCreated: int | null
    partitionsDeleted: int | null
    partitionCount: int | null
    avgLagMs: number | null "the mean milliseconds from push to pop"
    maxLagMs: number | null
    parkedCount: int | null "pops that waited"
    pushPerSecond: number | null
    popPerSecond: number | null
    ackPerSecond: number | null
    emptyPerSecond: number | null
    fetchPerSecond: number | null
  }]
}
)";

constexpr std::string_view queue_series_window_query = R"({
  from?: text "a time; default one hour ago"
  to?: text "a time; default now"
})";

constexpr route queue_series_routes[] = {
  {"GET",
   "/api/v1/analytics/queue-ops",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_queue_ops>,
   {.id = "getQueueOps",
    .summary = "Returns queue activity over time",
    .query = R"({
         queue?: text "selects only this queue",
         series?: bool "false leaves series empty"})",
    .shared_query = queue_series_window_query,
    .responses = "200: QueueOps"}},
  {"GET",
   "/api/v1/analytics/group-ops",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_group_ops>,
   {.id = "getGroupOps",
    .summary = "Returns a consumer group's activity over time",
    .query = R"({queue: text "selects only this queue", group: text})",
    .shared_query = queue_series_window_query,
    .responses = R"(200: {
     timeRange: TimeRange
     bucketMinutes: int
     queueName: text
     consumerGroup: text
     nodesMissing: [int]
     series: [{
       bucket: time
       lag: int | null "unconsumed messages"
       lagSeconds: int | null
       popMessages: int | null
       popEmpty: int | null
       ackRequests: int | null
       ackSuccess: int | null
       ackFailed: int | null
       deadLetter: int | null}]})"}},
  {"GET",
   "/api/v1/analytics/commit-latency",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_commit_latency>,
   {.id = "getCommitLatency",
    .summary = "Returns the latency of committed writes over time",
    .shared_query = queue_series_window_query,
    .responses = R"(200: {
     timeRange: TimeRange
     bucketMinutes: int
     nodesMissing: [int]
     series: [{
       bucket: time
       commits: int | null "null if no node was running"
       avgMs: number | null
       p50Ms: number | null
       p99Ms: number | null
       maxMs: number | null}]})"}},
  {"GET",
   "/api/v1/analytics/queue-lag",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_queue_lag>,
   {.id = "getQueueLag",
    .summary = "Returns the time from push to pop, newest first",
    .query = R"({queue?: text "selects only this queue"})",
    .shared_query = queue_series_window_query,
    .responses = R"(200: [{
     queueName: text
     popCount: int
     avgLagMs: number | null
     maxLagMs: number | null
     bucketMinutes: int
     bucketTime: time}])"}},
  {"GET",
   "/api/v1/analytics/queue-parked-replicas",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_parked>,
   {.id = "getParkedPops",
    .summary = "Returns long polls over time, by node",
    .query = R"({queue?: text "selects only this queue"})",
    .shared_query = queue_series_window_query,
    .responses = R"(200: {
     timeRange: TimeRange
     bucketMinutes: int
     series: [{
       bucket: time
       queueName: text
       hostname: text
       workerId: int "always 0"
       parkedCount: int | null}]
     replicas: [{hostname: text, workerId: int "always 0"}]
     nodesMissing: [int]})"}},
  {"GET",
   "/api/v1/analytics/partition-liveness",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_partition_liveness>,
   {.id = "getPartitionLiveness",
    .summary = "Counts recently written partitions",
    .query = R"({
     queue?: text "selects only this queue"
     namespace?: text "selects queues with this namespace label"
     task?: text "selects queues with this task label"
     limit?: int "default 20, at most 200"})",
    .responses = R"(200: {
     capturedAt: time
     rows: [{
       queue: text
       namespace: text
       task: text
       partitions: int
       live1h: int
       live24h: int
       live7d: int
       created24h: int
       oldestWriteAt: time | null
       newestWriteAt: time | null
       pending: int | null}] "one element per queue"})"}},
};

} // namespace

resource queue_series_resource() {
  return {queue_series_routes, queue_series_schemas};
}

} // namespace queen::net
