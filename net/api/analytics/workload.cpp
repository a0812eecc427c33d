// GET /api/v1/analytics/workload and /retention: activity per queue, or summed
// by namespace or task.

#include "actors/node/node.hpp"
#include "actors/query/positions.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/analytics/gather_history.hpp"
#include "net/api/route.hpp"

#include <set>

#include <fmt/format.h>

namespace queen::net {

namespace {

namespace queries = actors::queries;
using domain::queue_record;

using label = std::string queue_record::*;

/// Returns nothing for an unknown label.
std::optional<label> label_named(const std::string& name) {
  if (name == "queue")
    return &queue_record::name;
  if (name == "namespace")
    return &queue_record::name_space;
  if (name == "task")
    return &queue_record::task;
  return std::nullopt;
}

/// The sum of the queues that share a label value.
struct workload_row {
  std::string key, name_space, task;
  uint64_t queues = 0;
  usage window;
  std::map<int64_t, usage> buckets;
  usage gauges; // summed from the latest backlog scans
  uint64_t active = 0, touched = 0, without_group = 0,
           pending_without_group = 0;

  void add(const workload_row& other);
};

// Unlike `usage::add`, sums the gauges, because they belong to different
// queues.
void add_gauges(usage& total, const usage& sample) {
  if (sample[metric::sampled] == 0)
    return;
  for (auto id :
       {metric::pending, metric::processing, metric::dead_letter_depth,
        metric::partitions, metric::groups, metric::bytes})
    total[id] += sample[id];
  total[metric::sampled] = 1;
}

void workload_row::add(const workload_row& other) {
  queues += other.queues;
  window.add(other.window);
  for (auto& [bucket, row] : other.buckets)
    buckets[bucket].add(row);
  add_gauges(gauges, other.gauges);
  active += other.active;
  touched += other.touched;
  without_group += other.without_group;
  pending_without_group += other.pending_without_group;
}

workload_row row_of(const queue_record& queue,
                    const gathered_history& history) {
  workload_row out;
  out.name_space = queue.name_space;
  out.task = queue.task;
  out.queues = 1;
  usage_key key{queue.tenant, queue.name, {}};
  for (auto& [bucket, rows] : history.buckets)
    if (auto entry = rows.find(key); entry != rows.end()) {
      auto counts = entry->second;
      counts.set_sampled({});
      out.window.add(counts);
      out.buckets[bucket] = counts;
    }
  out.active =
    out.window[metric::push_messages] + out.window[metric::pop_messages] > 0;
  out.touched = out.active || out.window[metric::pop_requests] > 0;
  auto sample = history.latest.find(key);
  if (sample == history.latest.end())
    return out;
  add_gauges(out.gauges, sample->second);
  out.without_group = out.gauges[metric::groups] == 0;
  out.pending_without_group =
    out.without_group ? out.gauges[metric::pending] : 0;
  return out;
}

void write_total(json_writer& out, const usage& row, uint64_t minutes) {
  out.key("window")
    .begin_object()
    .number("pushMessages", row[metric::push_messages])
    .number("pushRequests", row[metric::push_requests])
    .number("popMessages", row[metric::pop_messages])
    .number("popEmpty", row[metric::pop_empty])
    .number("ackRequests", row[metric::ack_requests])
    .number("ackSuccess", row[metric::ack_success])
    .number("ackFailed", row[metric::ack_failed])
    .number("fetchMessages", row[metric::fetch_messages])
    .number("transactions", row[metric::transactions])
    .number("conflated", row[metric::conflated])
    .number("partitionsCreated", row[metric::partitions_created])
    .number("partitionsDeleted", row[metric::partitions_deleted])
    .raw("parkedAvg",
         fmt::format(
           "{:.2f}",
           static_cast<double>(row[metric::pop_waited_ms]) /
             (60'000.0 * static_cast<double>(std::max<uint64_t>(1, minutes)))));
  write_lag(out, row);
  out.end_object();
}

void write_series(json_writer& out, const workload_row& row,
                  const gathered_history& history) {
  out.key("series").begin_object();
  auto list = [&](std::string_view name, auto value) {
    out.key(name).begin_array();
    for (auto bucket : history.window.buckets()) {
      auto entry = row.buckets.find(bucket);
      if (history.buckets.count(bucket) == 0)
        out.null();
      else
        value(entry == row.buckets.end() ? usage{} : entry->second);
    }
    out.end_array();
  };
  auto count = [&](std::string_view name, metric id) {
    list(name, [&](const usage& counters) { out.number(counters[id]); });
  };
  auto lag = [&](std::string_view name, auto ms) {
    list(name, [&](const usage& counters) {
      if (counters[metric::pop_messages] == 0)
        out.null();
      else
        out.number(ms(counters));
    });
  };
  count("push", metric::push_messages);
  count("pop", metric::pop_messages);
  count("popEmpty", metric::pop_empty);
  count("fetch", metric::fetch_messages);
  count("ackFailed", metric::ack_failed);
  count("parked", metric::pop_waited);
  lag("avgLagMs", [](auto& counters) {
    return counters[metric::lag_ms] / counters[metric::pop_messages];
  });
  lag("maxLagMs", [](auto& counters) { return counters[metric::lag_max_ms]; });
  out.end_object();
}

void write_now(json_writer& out, const workload_row& row) {
  out.key("now").begin_object();
  auto write_gauge = [&](std::string_view name, metric id) {
    if (row.gauges[metric::sampled] != 0)
      out.number(name, row.gauges[id]);
    else
      out.null(name);
  };
  write_gauge("pending", metric::pending);
  write_gauge("processing", metric::processing);
  write_gauge("deadLetter", metric::dead_letter_depth);
  write_gauge("partitions", metric::partitions);
  write_gauge("groups", metric::groups);
  write_gauge("retainedBytes", metric::bytes);
  out.number("queuesActive", row.active)
    .number("queuesTouched", row.touched)
    .number("queuesWithoutGroup", row.without_group)
    .number("pendingWithoutGroup", row.pending_without_group)
    .end_object();
}

void write_row(json_writer& out, const workload_row& row,
               const gathered_history& history, bool series) {
  out.number("queues", row.queues);
  auto minutes = history.window.end_minute() - history.window.first_minute();
  write_total(out, row.window, static_cast<uint64_t>(minutes));
  if (series)
    write_series(out, row, history);
  write_now(out, row);
}

http_response write_workload(const gathered_history& history,
                             const std::vector<queue_record>& queues,
                             const std::string& group_by, label field,
                             bool series) {
  std::map<std::string, workload_row> rows;
  workload_row tenant;
  for (auto& queue : queues) {
    auto item = row_of(queue, history);
    tenant.add(item);
    auto& row = rows[queue.*field];
    if (row.queues == 0) {
      row.name_space = queue.name_space;
      row.task = queue.task;
    }
    row.add(item);
  }
  json_writer out{65536};
  out.begin_object().text("groupBy", group_by);
  write_window(out, history.window);
  out.key("buckets").begin_array();
  for (auto bucket : history.window.buckets())
    out.time(minute_to_time(bucket));
  out.end_array().key("rows").begin_array();
  for (auto& [key, row] : rows) {
    out.begin_object()
      .text("key", key)
      .text("namespace", row.name_space)
      .text("task", row.task);
    write_row(out, row, history, series);
    out.end_object();
  }
  out.end_array().key("tenant").begin_object();
  write_row(out, tenant, history, series);
  out.end_object();
  write_missing(out, history);
  return {200, out.end_object().take(), {}};
}

// -- retention ----------------------------------------------------------------

void write_removed(json_writer& out, const usage& row, uint64_t events) {
  auto by_age = row[metric::removed_by_age];
  auto completed = row[metric::removed_when_completed];
  auto waiting = row[metric::removed_when_waiting];
  out.number("retentionMsgs", by_age)
    .number("completedRetentionMsgs", completed)
    .number("evictionMsgs", waiting)
    .number("totalMsgs", by_age + completed + waiting)
    .number("eventCount", events);
}

uint64_t removed(const usage& row) {
  return row[metric::removed_by_age] + row[metric::removed_when_completed] +
         row[metric::removed_when_waiting];
}

http_response write_retention(const gathered_history& history,
                              const std::vector<queue_record>& queues,
                              std::optional<label> field) {
  struct sum {
    usage row;
    uint64_t events = 0;
    void add(const usage& item) {
      row.add(item);
      events += removed(item) > 0;
    }
  };
  std::map<std::string, std::string> keys;
  for (auto& queue : queues)
    keys[queue.name] = field ? queue.**field : "";
  std::map<std::string, sum> rows;
  sum totals;
  json_writer out{16384};
  out.begin_object();
  write_window(out, history.window);
  write_missing(out, history);
  out.key("series").begin_array();
  for (auto& [bucket, bucket_rows] : history.buckets) {
    sum bucket_sum_row;
    for (auto& [source, row] : bucket_rows) {
      bucket_sum_row.add(row);
      totals.add(row);
      if (auto key = keys.find(source.queue); field && key != keys.end())
        rows[key->second].add(row);
    }
    out.begin_object().time("bucket", minute_to_time(bucket));
    write_removed(out, bucket_sum_row.row, bucket_sum_row.events);
    out.end_object();
  }
  out.end_array().key("totals").begin_object();
  write_removed(out, totals.row, totals.events);
  out.end_object();
  if (field) {
    out.key("rows").begin_array();
    for (auto& [key, item] : rows) {
      out.begin_object().text("key", key);
      write_removed(out, item.row, item.events);
      out.end_object();
    }
    out.end_array();
  }
  return {200, out.end_object().take(), {}};
}

/// Renders on the read executor, because it reads every queue record. An empty
/// `queue` selects all.
parsed<node_task>
by_label(const request_context& request, query_reader& in, std::string queue,
         std::function<http_response(const gathered_history&,
                                     const std::vector<queue_record>&)>
           write) {
  auto window = read_window(in, request.now);
  TRY(in.status());
  history_request query;
  query.tenant = request.tenant;
  query.queue = std::move(queue);
  return node_task{
    [=](const node_services& services, const response_callback& respond) {
      gather_history(
        services, window, query, [=](const gathered_history& history) {
          auto store = services.node.rows(services.group_of(query.tenant));
          services.read([=] {
            respond(write(history, queries::queues_of(*store, query.tenant)));
          });
        });
    }};
}

parsed<node_task> show_workload(const request_context& request) {
  query_reader in{request.query};
  auto group_by = in.text("groupBy").value_or("queue");
  auto series = in.boolean("series").value_or(true);
  auto field = label_named(group_by);
  if (!field)
    return error_response(errc::bad_request, "bad groupBy");
  return by_label(request, in, "", [=](auto& history, auto& queues) {
    return write_workload(history, queues, group_by, *field, series);
  });
}

parsed<node_task> show_retention(const request_context& request) {
  query_reader in{request.query};
  auto group_by = in.text("groupBy");
  auto field = group_by ? label_named(*group_by) : std::nullopt;
  if (group_by && !field)
    return error_response(errc::bad_request, "bad groupBy");
  auto queue = in.text("queue").value_or("");
  return by_label(request, in, queue, [=](auto& history, auto& queues) {
    return write_retention(history, queues, field);
  });
}

constexpr std::string_view workload_schemas = R"(
Workload = {
  key?: text "the queue, namespace or task of this row"
  namespace?: text
  task?: text
  queues: int "the number of queues"
  window: {*: number | null}
  series?: {*: [number | null]} "one value per bucket"
  now: {*: int | null} "current values, by metric"
}
Removed = {
  bucket?: time
  key?: text "the queue, namespace or task of this row"
  retentionMsgs: int | null
  completedRetentionMsgs: int | null
  evictionMsgs: int | null
  totalMsgs: int | null
  eventCount: int | null
}
)";

constexpr std::string_view workload_window_query = R"({
  from?: text "a time; default one hour ago"
  to?: text "a time; default now"
})";

constexpr route workload_routes[] = {
  {"GET",
   "/api/v1/analytics/workload",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_workload>,
   {.id = "getWorkload",
    .summary = "Returns activity by queue, namespace or task",
    .query = R"({
         groupBy?: 'queue' | 'namespace' | 'task',
         series?: bool "false omits the values per bucket"})",
    .shared_query = workload_window_query,
    .responses = R"(200: {
     groupBy: text
     timeRange: TimeRange
     bucketMinutes: int
     buckets: [time]
     rows: [Workload] "one element per value of groupBy"
     tenant: Workload "totals over all rows"
     nodesMissing: [int]})"}},
  {"GET",
   "/api/v1/analytics/retention",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_retention>,
   {.id = "getRetention",
    .summary = "Counts the messages that retention has removed",
    .query = R"({
         queue?: text "selects only this queue",
         groupBy?: 'queue' | 'namespace' | 'task'})",
    .shared_query = workload_window_query,
    .responses = R"(200: {
     timeRange: TimeRange
     bucketMinutes: int
     series: [Removed]
     totals: Removed "sums over the time range"
     rows?: [Removed] "one element per value of groupBy"
     nodesMissing: [int]})"}},
};

} // namespace

resource workload_resource() {
  return {workload_routes, workload_schemas};
}

} // namespace queen::net
