// Time series of each node's throughput and resource usage.

#include "net/api/analytics/gather_history.hpp"
#include "net/api/route.hpp"
#include "net/peer/peer_traffic.hpp"

#include <algorithm>

namespace queen::net {

namespace {

usage sum_of(const usage_map& rows) {
  usage out;
  for (auto& [key, row] : rows) {
    auto counts = row;
    counts.set_sampled({});
    out.add(counts);
  }
  return out;
}

uint64_t messages_of(const usage& row) {
  return row[metric::push_messages] + row[metric::pop_messages];
}

void write_summary(json_writer& out, const usage& total,
                   const gathered_history& history) {
  uint64_t pending = 0;
  for (auto& [key, row] : history.latest)
    pending += key.group.empty() ? row[metric::pending] : 0;
  out.key("summary")
    .begin_object()
    .number("totalPushMessages", total[metric::push_messages])
    .number("totalPushRequests", total[metric::push_requests])
    .number("totalPopMessages", total[metric::pop_messages])
    .number("totalPopRequests", total[metric::pop_requests])
    .number("totalAckMessages", total[metric::ack_success])
    .number("totalAckRequests", total[metric::ack_requests])
    .number("totalAckFailed", total[metric::ack_failed])
    .number("totalDbErrors", 0)
    .number("totalDlq", total[metric::dead_letters])
    .number("pendingMessages", pending)
    .end_object();
}

void write_queues(json_writer& out, const gathered_history& history) {
  std::map<std::string, usage> queues;
  for (auto& [bucket, rows] : history.buckets)
    for (auto& [key, row] : rows)
      if (row[metric::pop_messages] > 0)
        queues[key.queue].add(row);
  out.key("queues").begin_array();
  for (auto& [name, row] : queues) {
    out.begin_object()
      .text("queueName", name)
      .number("popCount", row[metric::pop_messages]);
    write_lag(out, row);
    out.end_object();
  }
  out.end_array();
}

void write_workers(json_writer& out, const gathered_history& history) {
  out.key("workers").begin_array();
  for (auto& node : history.nodes) {
    uint64_t messages = 0;
    node_gauges total;
    for (auto& bucket : node.periods) {
      messages += messages_of(sum_of(bucket.rows));
      total.add(bucket.machine);
    }
    auto& loop_lag = total[node_gauge::loop_lag_ms];
    auto last = node.periods.empty()
                  ? 0
                  : std::min(history.window.to,
                             minute_to_time(node.periods.back().start_minute +
                                            history.window.bucket_minutes));
    out.begin_object()
      .text("hostname", node.hostname)
      .number("workerId", 0)
      .time("lastSeen", last)
      .number("messagesProcessed", messages)
      .number("avgEventLoopLagMs",
              total.samples == 0 ? 0 : loop_lag.sum / total.samples)
      .number("maxEventLoopLagMs", loop_lag.max)
      .end_object();
  }
  out.end_array();
}

void write_point(json_writer& out, int64_t bucket, const usage& row,
                 double minutes) {
  out.begin_object()
    .time("timestamp", minute_to_time(bucket))
    .number("pushRequests", row[metric::push_requests])
    .number("pushMessages", row[metric::push_messages])
    .number("popRequests", row[metric::pop_requests])
    .number("popMessages", row[metric::pop_messages])
    .number("ackRequests", row[metric::ack_requests])
    .number("ackMessages", row[metric::ack_success]);
  write_per_second(out, "pushPerSecond", row[metric::push_messages], minutes);
  write_per_second(out, "popPerSecond", row[metric::pop_messages], minutes);
  write_per_second(out, "ackPerSecond", row[metric::ack_success], minutes);
  out.number("dlqCount", row[metric::dead_letters])
    .number("lagCount", row[metric::pop_messages]);
  write_lag(out, row);
  out.end_object();
}

http_response write_worker_metrics(const gathered_history& history) {
  usage total;
  for (auto& [bucket, rows] : history.buckets)
    total.add(sum_of(rows));
  json_writer out{32768};
  out.begin_object();
  write_window(out, history.window);
  out.number("pointCount", history.buckets.size());
  write_missing(out, history);
  write_summary(out, total, history);
  write_queues(out, history);
  write_workers(out, history);
  out.key("timeSeries").begin_array();
  for (auto& [bucket, rows] : history.buckets)
    write_point(out, bucket, sum_of(rows),
                history.window.elapsed_minutes(bucket));
  return {200, out.end_array().end_object().take(), {}};
}

// -- system metrics -----------------------------------------------------------

struct named_gauge {
  std::string_view name;
  node_gauge gauge;
};

void write_gauge(json_writer& out, std::string_view name,
                 const node_gauges& gauges, node_gauge gauge) {
  auto& summary = gauges[gauge];
  out.key(name)
    .begin_object()
    .number("avg", gauges.samples == 0 ? 0 : summary.sum / gauges.samples)
    .number("min", summary.min)
    .number("max", summary.max)
    .number("last", summary.last)
    .end_object();
}

void write_gauges(json_writer& out, std::string_view group,
                  const node_gauges& gauges,
                  std::initializer_list<named_gauge> members) {
  out.key(group).begin_object();
  for (auto& member : members)
    write_gauge(out, member.name, gauges, member.gauge);
  out.end_object();
}

node_gauge gauge_after(node_gauge first, size_t steps) {
  return static_cast<node_gauge>(static_cast<size_t>(first) + steps);
}

void write_traffic_gauges(json_writer& out, const node_gauges& gauges) {
  out.key("raft_traffic").begin_object();
  write_gauge(out, "received_bytes_per_sec", gauges, node_gauge::raft_received);
  write_gauge(out, "sent_bytes_per_sec", gauges, node_gauge::raft_sent);
  for (size_t i = 0; i < channel_names.size(); ++i) {
    out.key(channel_names[i]).begin_object();
    write_gauge(out, "received_bytes_per_sec", gauges,
                gauge_after(node_gauge::raft_received, i + 1));
    write_gauge(out, "sent_bytes_per_sec", gauges,
                gauge_after(node_gauge::raft_sent, i + 1));
    out.end_object();
  }
  out.end_object();
}

void write_machine(json_writer& out, const node_gauges& gauges) {
  out.key("metrics").begin_object();
  write_gauges(
    out, "cpu", gauges,
    {{"user_us", node_gauge::user_us}, {"system_us", node_gauge::system_us}});
  write_gauges(out, "memory", gauges,
               {{"rss_bytes", node_gauge::resident_bytes},
                {"virtual_bytes", node_gauge::virtual_bytes}});
  write_gauges(out, "disk", gauges,
               {{"used_bytes", node_gauge::disk_used_bytes},
                {"total_bytes", node_gauge::disk_total_bytes},
                {"read_bytes_per_sec", node_gauge::disk_read},
                {"written_bytes_per_sec", node_gauge::disk_written}});
  write_gauges(out, "network", gauges,
               {{"received_bytes_per_sec", node_gauge::network_received},
                {"sent_bytes_per_sec", node_gauge::network_sent}});
  write_gauges(out, "raft", gauges,
               {{"applied_lag", node_gauge::applied_lag},
                {"inflight", node_gauge::inflight},
                {"log_bytes", node_gauge::log_bytes},
                {"log_files", node_gauge::log_files},
                {"map_used_pct", node_gauge::map_used}});
  write_traffic_gauges(out, gauges);
  write_gauges(out, "work", gauges,
               {{"commands_per_sec", node_gauge::commands},
                {"commits_per_sec", node_gauge::commits},
                {"transactions_per_sec", node_gauge::transactions}});
  out.key("connections").begin_object();
  write_gauge(out, "broker", gauges, node_gauge::connections);
  out.key("proxy")
    .begin_object()
    .number("avg", 0)
    .number("min", 0)
    .number("max", 0)
    .number("last", 0)
    .end_object()
    .end_object()
    .end_object();
}

http_response write_system_metrics(const gathered_history& history) {
  json_writer out{65536};
  out.begin_object();
  write_window(out, history.window);
  out.number("pointCount", history.buckets.size())
    .number("replicaCount", history.nodes.size());
  write_missing(out, history);
  out.key("replicas").begin_array();
  for (auto& node : history.nodes) {
    out.begin_object()
      .text("hostname", node.hostname)
      .number("port", node.port)
      .text("workerId", "worker-0")
      .key("timeSeries")
      .begin_array();
    for (auto& bucket : node.periods) {
      out.begin_object()
        .time("timestamp", minute_to_time(bucket.start_minute))
        .number("sampleCount", bucket.machine.samples);
      write_machine(out, bucket.machine);
      out.end_object();
    }
    out.end_array().end_object();
  }
  return {200, out.end_array().end_object().take(), {}};
}

parsed<node_task>
node_history_route(const request_context& request,
                   http_response (*write)(const gathered_history&)) {
  query_reader in{request.query};
  auto window = read_window(in, request.now);
  TRY(in.status());
  history_request query;
  query.tenant = request.tenant;
  query.machine = true; // includes the event loop lag
  return node_task{
    [=](const node_services& services, const response_callback& respond) {
      gather_history(services, window, query,
                     [=](const auto& history) { respond(write(history)); });
    }};
}

parsed<node_task> show_worker_metrics(const request_context& request) {
  return node_history_route(request, &write_worker_metrics);
}

parsed<node_task> show_system_metrics(const request_context& request) {
  return node_history_route(request, &write_system_metrics);
}

constexpr std::string_view node_series_window_query = R"({
  from?: text "a time; default one hour ago"
  to?: text "a time; default now"
})";

constexpr route node_series_routes[] = {
  {"GET",
   "/api/v1/analytics/worker-metrics",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_worker_metrics>,
   {.id = "getWorkerMetrics",
    .summary = "Returns the throughput of the nodes over time",
    .shared_query = node_series_window_query,
    .responses = R"(200: {
     timeRange: TimeRange
     bucketMinutes: int
     pointCount: int
     summary: {*: int | null}
     queues: [{
       queueName: text
       popCount: int
       avgLagMs: number | null
       maxLagMs: number | null}]
     workers: [{
       hostname: text
       workerId: int "always 0"
       lastSeen: time
       messagesProcessed: int
       avgEventLoopLagMs: number | null
       maxEventLoopLagMs: number | null}]
     timeSeries: [{*: any}]
     nodesMissing: [int]})"}},
  {"GET",
   "/api/v1/analytics/system-metrics",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_system_metrics>,
   {.id = "getSystemMetrics",
    .summary = "Returns the CPU, memory, disk and network usage of the nodes",
    .shared_query = node_series_window_query,
    .responses = R"(200: {
     timeRange: TimeRange
     bucketMinutes: int
     pointCount: int
     replicaCount: int
     replicas: [{
       hostname: text
       port: int
       workerId: text "always worker-0"
       timeSeries: [{
         timestamp: time
         sampleCount: int
         metrics: {*: {*: any}}}]}]
     nodesMissing: [int]})"}},
};

} // namespace

resource node_series_resource() {
  return {node_series_routes};
}

} // namespace queen::net
