#include "net/http/api/analytics.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/query/positions.hpp"
#include "net/http/api/gather_history.hpp"
#include "net/http/json/json_writer.hpp"

#include <algorithm>
#include <set>

namespace queen::net {

namespace {

namespace browse = actors::browse;

bool exists(const node_services& of, const domain::uuid& tenant,
            const std::string& queue) {
  return browse::queue_named(of.node.store(of.group_of(tenant)), tenant, queue)
    .has_value();
}

rendered no_queue(const std::string& name) {
  return plain_error(errc::not_found, "no queue is named " + name);
}

/// What a route asks for, and how its answer is made of what was found.
using writer = std::function<rendered(const gathered_history& found)>;

parsed<node_call> over_time(const http_call& call, query_reader& in,
                            history_request asked, writer write) {
  auto window = read_window(in, call.now);
  if (in.failed())
    return plain_error(errc::bad_request, in.problem());
  asked.tenant = call.tenant;
  return node_call{[=](const node_services& of, const answer_port& answer) {
    if (!asked.queue.empty() && !exists(of, asked.tenant, asked.queue))
      return answer(no_queue(asked.queue));
    gather_history(of, window, asked,
                   [=](const auto& found) { answer(write(found)); });
  }};
}

void write_counts(json_writer& out, const usage& row) {
  out.number("pushMessages", row[use::push_messages])
    .number("pushRequests", row[use::push_requests])
    .number("popMessages", row[use::pop_messages])
    .number("popEmpty", row[use::pop_empty])
    .number("ackRequests", row[use::ack_requests])
    .number("ackSuccess", row[use::ack_success])
    .number("ackFailed", row[use::ack_failed])
    .number("fetchMessages", row[use::fetch_messages])
    .number("transactions", row[use::transactions]);
}

void write_ops(json_writer& out, int64_t bucket, const std::string& queue,
               const usage& row, double minutes) {
  out.begin_object().time("bucket", time_of(bucket)).text("queueName", queue);
  write_counts(out, row);
  out.number("partitionsCreated", row[use::partitions_created])
    .number("partitionsDeleted", row[use::partitions_deleted]);
  if (row[use::sampled] != 0)
    out.number("partitionCount", row[use::partitions]);
  else
    out.null("partitionCount");
  write_lag(out, row);
  out.number("parkedCount", row[use::pop_waited]);
  write_per_second(out, "pushPerSecond", row[use::push_messages], minutes);
  write_per_second(out, "popPerSecond", row[use::pop_messages], minutes);
  write_per_second(out, "ackPerSecond", row[use::ack_success], minutes);
  write_per_second(out, "emptyPerSecond", row[use::pop_empty], minutes);
  write_per_second(out, "fetchPerSecond", row[use::fetch_messages], minutes);
  out.end_object();
}

/// A bucket in which no node was there.
void write_nothing(json_writer& out, int64_t bucket, const std::string& queue) {
  out.begin_object().time("bucket", time_of(bucket)).text("queueName", queue);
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

std::set<std::string> queues_in(const gathered_history& found) {
  std::set<std::string> out;
  for (auto& [bucket, rows] : found.buckets)
    for (auto& [where, row] : rows)
      if (!where.queue.empty())
        out.insert(where.queue);
  return out;
}

/// Of all queues together; none where no leader looked.
void write_backlog(json_writer& out, const gathered_history& found) {
  out.key("backlog").begin_array();
  for (auto bucket : found.window.buckets()) {
    usage sum;
    if (auto at = found.buckets.find(bucket); at != found.buckets.end())
      for (auto& [where, row] : at->second)
        if (where.group.empty() && row[use::sampled] != 0) {
          sum[use::sampled] = 1;
          sum[use::pending] += row[use::pending];
          sum[use::processing] += row[use::processing];
        }
    out.begin_object().time("bucket", time_of(bucket));
    if (sum[use::sampled] != 0)
      out.number("pending", sum[use::pending])
        .number("processing", sum[use::processing]);
    else
      out.null("pending").null("processing");
    out.end_object();
  }
  out.end_array();
}

rendered write_queue_ops(const gathered_history& found,
                         const std::string& queue) {
  auto queues = queues_in(found);
  if (!queue.empty())
    queues = {queue};
  json_writer out{65536};
  out.begin_object();
  write_window(out, found.window);
  out.key("queues").begin_array();
  for (auto& name : queues)
    out.text(name);
  out.end_array();
  write_missing(out, found);
  write_backlog(out, found);
  out.key("series").begin_array();
  for (auto bucket : found.window.buckets()) {
    auto at = found.buckets.find(bucket);
    if (at == found.buckets.end()) {
      if (!queue.empty())
        write_nothing(out, bucket, queue);
      continue;
    }
    if (!queue.empty() && at->second.empty())
      write_ops(out, bucket, queue, {}, found.window.elapsed_minutes(bucket));
    for (auto& [where, row] : at->second) // of all queues: those that did some
      if (!where.queue.empty())
        write_ops(out, bucket, where.queue, row,
                  found.window.elapsed_minutes(bucket));
  }
  return {200, out.end_array().end_object().take(), {}};
}

rendered write_group_ops(const gathered_history& found,
                         const std::string& queue, const std::string& group) {
  json_writer out{32768};
  out.begin_object();
  write_window(out, found.window);
  out.text("queueName", queue).text("consumerGroup", group);
  write_missing(out, found);
  out.key("series").begin_array();
  for (auto bucket : found.window.buckets()) {
    out.begin_object().time("bucket", time_of(bucket));
    auto at = found.buckets.find(bucket);
    if (at == found.buckets.end()) {
      for (auto name : {"lag", "lagSeconds", "popMessages", "popEmpty",
                        "ackRequests", "ackSuccess", "ackFailed", "deadLetter"})
        out.null(name);
      out.end_object();
      continue;
    }
    usage row;
    for (auto& [where, one] : at->second)
      if (where.group == group)
        row = one;
    if (row[use::sampled] != 0)
      out.number("lag", row[use::group_lag])
        .number("lagSeconds", row[use::group_lag_ms] / 1000);
    else
      out.null("lag").null("lagSeconds");
    out.number("popMessages", row[use::pop_messages])
      .number("popEmpty", row[use::pop_empty])
      .number("ackRequests", row[use::ack_requests])
      .number("ackSuccess", row[use::ack_success])
      .number("ackFailed", row[use::ack_failed])
      .number("deadLetter", row[use::dead_letters]);
    out.end_object();
  }
  return {200, out.end_array().end_object().take(), {}};
}

rendered write_queue_lag(const gathered_history& found) {
  json_writer out{16384};
  out.begin_array();
  for (auto at = found.buckets.rbegin(); at != found.buckets.rend(); ++at)
    for (auto& [where, row] : at->second) {
      if (row[use::pop_messages] == 0 || where.queue.empty())
        continue;
      out.begin_object()
        .text("queueName", where.queue)
        .number("popCount", row[use::pop_messages]);
      write_lag(out, row);
      out.number("bucketMinutes", found.window.bucket_minutes)
        .time("bucketTime", time_of(at->first))
        .end_object();
    }
  return {200, out.end_array().take(), {}};
}

rendered write_parked(const gathered_history& found) {
  json_writer out{16384};
  out.begin_object();
  write_window(out, found.window);
  write_missing(out, found);
  out.key("series").begin_array();
  for (auto& node : found.nodes)
    for (auto& one : node.periods)
      for (auto& [where, row] : one.rows)
        if (row[use::pop_waited] != 0 && !where.queue.empty())
          out.begin_object()
            .time("bucket", time_of(one.begins))
            .text("queueName", where.queue)
            .text("hostname", node.hostname)
            .number("workerId", 0)
            .number("parkedCount", row[use::pop_waited])
            .end_object();
  out.end_array().key("replicas").begin_array();
  for (auto& node : found.nodes)
    out.begin_object()
      .text("hostname", node.hostname)
      .number("workerId", 0)
      .end_object();
  return {200, out.end_array().end_object().take(), {}};
}

} // namespace

parsed<node_call> show_queue_ops(const http_call& call) {
  query_reader in{call.query};
  history_request asked;
  asked.queue = in.text("queue").value_or("");
  return over_time(call, in, asked, [queue = asked.queue](const auto& found) {
    return write_queue_ops(found, queue);
  });
}

parsed<node_call> show_group_ops(const http_call& call) {
  query_reader in{call.query};
  history_request asked;
  asked.groups = true;
  asked.queue = in.text("queue").value_or("");
  auto group = in.text("group").value_or("");
  if (asked.queue.empty() || group.empty())
    in.fail("queue and group must both be named");
  return over_time(call, in, asked,
                   [queue = asked.queue, group](const auto& found) {
                     return write_group_ops(found, queue, group);
                   });
}

parsed<node_call> show_queue_lag(const http_call& call) {
  query_reader in{call.query};
  history_request asked;
  asked.queue = in.text("queue").value_or("");
  return over_time(call, in, asked, &write_queue_lag);
}

parsed<node_call> show_parked(const http_call& call) {
  query_reader in{call.query};
  history_request asked;
  asked.queue = in.text("queue").value_or("");
  return over_time(call, in, asked, &write_parked);
}

// -- partitions that live -----------------------------------------------------

namespace {

constexpr domain::time_us hour_us = 3'600'000'000;
constexpr int64_t listed_queues_max = 200;

struct liveness_request {
  domain::uuid tenant;
  std::optional<std::string> queue, name_space, task;
  size_t limit = 20;

  bool takes(const domain::queue_record& one) const {
    return (!queue || *queue == one.name) &&
           (!name_space || *name_space == one.name_space) &&
           (!task || *task == one.task);
  }
};

void write_live(json_writer& out, const persistence::store& rows,
                domain::time_us now, const domain::queue_record& queue,
                const gathered_history& day) {
  uint64_t all = 0, hour = 0, today = 0, week = 0;
  domain::time_us oldest = 0, newest = 0;
  auto prefix = domain::key::partitions_of(queue.id);
  auto at = rows.scan(prefix, domain::key::prefix_end(prefix));
  for (at->seek(prefix); at->valid(); at->next()) {
    auto partition = domain::stored_row<domain::partition_row>(at->value());
    auto last = partition.last_at;
    ++all;
    hour += last > now - hour_us;
    today += last > now - 24 * hour_us;
    week += last > now - 168 * hour_us;
    newest = std::max(newest, last);
    if (last != 0)
      oldest = oldest == 0 ? last : std::min(oldest, last);
  }
  uint64_t created = 0;
  for (auto& [bucket, found] : day.buckets)
    if (auto row = found.find({queue.tenant, queue.name, {}});
        row != found.end())
      created += row->second[use::partitions_created];
  auto seen = day.now.find({queue.tenant, queue.name, {}});
  out.begin_object()
    .text("queue", queue.name)
    .text("namespace", queue.name_space)
    .text("task", queue.task)
    .number("partitions", all)
    .number("live1h", hour)
    .number("live24h", today)
    .number("live7d", week)
    .number("created24h", created)
    .time("oldestWriteAt", oldest)
    .time("newestWriteAt", newest);
  if (seen != day.now.end())
    out.number("pending", seen->second[use::pending]);
  else
    out.null("pending"); // no leader has looked yet
  out.end_object();
}

} // namespace

parsed<node_call> show_liveness_of_partitions(const http_call& call) {
  query_reader in{call.query};
  liveness_request asked{call.tenant, in.text("queue"), in.text("namespace"),
                         in.text("task")};
  auto limit = in.integer("limit", 1, INT32_MAX).value_or(20);
  asked.limit = static_cast<size_t>(std::min(limit, listed_queues_max));
  if (in.failed())
    return plain_error(errc::bad_request, in.problem());
  time_window day{call.now - 24 * hour_us, call.now, 15};
  history_request counts;
  counts.tenant = call.tenant;
  counts.queue = asked.queue.value_or("");
  return node_call{
    [=, now = call.now](const node_services& of, const answer_port& answer) {
      gather_history(of, day, counts, [=](const gathered_history& found) {
        auto rows = of.node.rows(of.group_of(asked.tenant));
        auto write = [=] {
          json_writer out{4096};
          out.begin_object().time("capturedAt", now).key("rows").begin_array();
          size_t listed = 0;
          for (auto& queue : browse::queues_of(*rows, asked.tenant))
            if (asked.takes(queue) && listed++ < asked.limit)
              write_live(out, *rows, now, queue, found);
          answer({200, out.end_array().end_object().take(), {}});
        };
        of.read(write);
      });
    }};
}

} // namespace queen::net
