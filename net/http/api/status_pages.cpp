#include "net/http/api/status_pages.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/query/depth.hpp"
#include "net/http/api/approximate.hpp"
#include "net/http/api/configure.hpp"
#include "net/http/api/gather_history.hpp"
#include "net/http/json/json_writer.hpp"
#include "net/http/metrics/census.hpp"

#include <algorithm>

namespace queen::net {

namespace {

namespace browse = actors::browse;
using domain::queue_record;

constexpr size_t partitions_max = 1000;
constexpr domain::time_us hour_us = 3'600'000'000;

struct queue_filter {
  std::optional<std::string> queue, name_space, task;

  explicit queue_filter(query_reader& in)
    : queue(in.text("queue")), name_space(in.text("namespace")),
      task(in.text("task")) {}
  bool takes(const queue_record& one) const {
    return (!queue || *queue == one.name) &&
           (!name_space || *name_space == one.name_space) &&
           (!task || *task == one.task);
  }
};

browse::totals totals_of(const persistence::store& rows, domain::time_us now,
                         const queue_record& queue) {
  browse::totals out;
  for (auto& one : browse::depth_of(rows, now, queue, std::nullopt))
    out.add(one);
  return out;
}

void write_messages(json_writer& out, const browse::totals& of, uint64_t dead) {
  out.key("messages")
    .begin_object()
    .number("total", of.kept)
    .number("pending", of.ready())
    .number("processing", of.processing)
    .number("completed", of.kept - of.pending)
    .number("deadLetter", dead)
    .number("unread", of.unread);
  write_approximate(out, of.approximate);
}

void write_listed(json_writer& out, const persistence::store& rows,
                  domain::time_us now, const queue_record& queue) {
  auto all = totals_of(rows, now, queue);
  auto dead = browse::count_dead_letters(rows, queue.id);
  out.begin_object()
    .digits("id", queue.id)
    .text("name", queue.name)
    .text("namespace", queue.name_space)
    .text("task", queue.task)
    .time("createdAt", queue.created_at)
    .number("partitions", all.partitions);
  write_messages(out, all, dead);
  out.end_object()
    .number("pending", all.ready())
    .number("processing", all.processing)
    .number("completed", all.kept - all.pending)
    .number("deadLetter", dead)
    .end_object();
}

} // namespace

parsed<look> list_queue_status(const http_call& call) {
  query_reader in{call.query};
  queue_filter filter{in};
  auto limit = in.integer("limit", 1, INT32_MAX).value_or(100);
  auto offset = in.integer("offset", 0, INT32_MAX).value_or(0);
  if (in.failed())
    return plain_error(errc::bad_request, in.problem());
  return [=, tenant = call.tenant](const persistence::store& rows,
                                   domain::time_us now) {
    json_writer out{8192};
    out.begin_object().key("queues").begin_array();
    int64_t at = 0;
    for (auto& queue : browse::queues_of(rows, tenant))
      if (filter.takes(queue) && at++ >= offset && at <= offset + limit)
        write_listed(out, rows, now, queue);
    out.end_array()
      .key("pagination")
      .begin_object()
      .number("limit", static_cast<uint64_t>(limit))
      .number("offset", static_cast<uint64_t>(offset))
      .end_object()
      .end_object();
    return rendered{200, out.take(), {}};
  };
}

// -- one queue ----------------------------------------------------------------

namespace {

void write_partition(json_writer& out, const persistence::store& rows,
                     domain::queue_id queue, const browse::partition_depth& d) {
  auto partition = domain::read_row<domain::partition_row>(
    rows, domain::key::partition(queue, d.partition));
  auto prefix = domain::key::appends_of(queue, d.partition);
  auto times = browse::times_of(rows, queue, d.partition);
  auto start = partition ? partition->log_start : 0;
  out.begin_object()
    .digits("id", d.partition)
    .text("name", d.name)
    .time("createdAt", times.first);
  write_messages(
    out, {1, d.kept, d.pending, d.processing, d.unread, 0, 0, d.approximate},
    0);
  out.end_object()
    .key("stats")
    .begin_object()
    .number("total", d.kept)
    .number("pending", d.ready())
    .number("processing", d.processing)
    .number("completed", d.kept - d.pending)
    .number("deadLetter", 0)
    .number("unread", d.unread)
    .end_object()
    .number("retainedBytes", bytes_in(rows, prefix))
    .key("cursor")
    .begin_object()
    .number("totalConsumed", start + d.kept - d.pending)
    .number("batchesConsumed", 0)
    .end_object()
    .time("lastActivity", partition ? partition->last_at : 0)
    .time("oldestMessage", times.oldest)
    .time("newestMessage", times.newest)
    .end_object();
}

} // namespace

parsed<look> show_queue_status(const http_call& call, const limits& bounds) {
  auto& name = call.path.at(0);
  query_reader in{call.query};
  auto partitions = in.boolean("includePartitions").value_or(true);
  if (auto wrong = path_problem("queue", name, bounds); !wrong.empty())
    in.fail(wrong);
  if (in.failed())
    return plain_error(errc::bad_request, in.problem());
  return [=, tenant = call.tenant](const persistence::store& rows,
                                   domain::time_us now) {
    auto queue = browse::queue_named(rows, tenant, name);
    if (!queue)
      return plain_error(errc::not_found, "no queue is named " + name);
    auto all = browse::depth_of(rows, now, *queue, std::nullopt);
    browse::totals sum;
    for (auto& one : all)
      sum.add(one);
    json_writer out{8192};
    out.begin_object()
      .key("queue")
      .begin_object()
      .digits("id", queue->id)
      .text("name", queue->name)
      .text("namespace", queue->name_space)
      .text("task", queue->task)
      .number("priority", queue->options.priority)
      .time("createdAt", queue->created_at)
      .key("config");
    write_options(out, queue->options);
    out.end_object()
      .key("totals")
      .begin_object()
      .number("partitions", sum.partitions)
      .number("consumed", sum.kept - sum.pending);
    write_messages(out, sum, browse::count_dead_letters(rows, queue->id));
    out.null("failed")
      .end_object()
      .end_object()
      .key("partitions")
      .begin_array();
    auto listed = partitions ? std::min(all.size(), partitions_max) : 0;
    for (size_t i = 0; i < listed; ++i)
      write_partition(out, rows, queue->id, all[i]);
    out.end_array()
      .boolean("partitionsTruncated", listed < all.size())
      .number("statsAge", 0)
      .end_object();
    return rendered{200, out.take(), {}};
  };
}

// -- one page about everything ------------------------------------------------

namespace {

usage counts_in(const usage_map& rows, const std::set<std::string>* queues) {
  usage out;
  for (auto& [where, row] : rows) {
    if (queues && queues->count(where.queue) == 0)
      continue;
    auto counts = row;
    counts.see({});
    out.add(counts);
  }
  return out;
}

void write_throughput(json_writer& out, const gathered_history& found,
                      const std::set<std::string>* queues) {
  out.key("throughput").begin_array();
  for (auto bucket : found.window.buckets()) {
    out.begin_object().time("timestamp", time_of(bucket));
    auto at = found.buckets.find(bucket);
    if (at == found.buckets.end()) {
      out.null("ingested")
        .null("processed")
        .null("ingestedPerSecond")
        .null("processedPerSecond")
        .end_object();
      continue;
    }
    auto row = counts_in(at->second, queues);
    out.number("ingested", row[use::push_messages])
      .number("processed", row[use::ack_success]);
    write_per_second(out, "ingestedPerSecond", row[use::push_messages],
                     found.window.elapsed_minutes(bucket));
    write_per_second(out, "processedPerSecond", row[use::ack_success],
                     found.window.elapsed_minutes(bucket));
    out.end_object();
  }
  out.end_array();
}

rendered write_everything(const persistence::store& rows, domain::time_us now,
                          const domain::uuid& tenant,
                          const queue_filter& filter,
                          const gathered_history& found) {
  browse::totals all;
  uint64_t dead = 0, leases = 0;
  std::set<std::string> names;
  for (auto& queue : browse::queues_of(rows, tenant)) {
    if (!filter.takes(queue))
      continue;
    names.insert(queue.name);
    all.add(totals_of(rows, now, queue));
    dead += browse::count_dead_letters(rows, queue.id);
    for (auto& [group, subscription] : browse::groups_of(rows, queue))
      browse::each_position(
        rows, now, queue, group, subscription, browse::reach::read_partitions,
        [&](const browse::position& at) { leases += at.leased; });
  }
  usage window;
  for (auto& [bucket, one] : found.buckets)
    window.add(counts_in(one, &names));
  json_writer out{16384};
  out.begin_object();
  write_window(out, found.window);
  out.number("pointCount", found.buckets.size()).number("statsAge", 0);
  write_throughput(out, found, &names);
  out.number("queues", names.size());
  write_messages(out, all, dead);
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
  for (auto& node : found.nodes)
    out.begin_object()
      .text("hostname", node.hostname)
      .number("workerId", 0)
      .time("lastSeen", now)
      .end_object();
  out.end_array()
    .key("errors")
    .begin_object()
    .number("ackFailed", window[use::ack_failed])
    .end_object();
  write_missing(out, found);
  return {200, out.end_object().take(), {}};
}

} // namespace

parsed<node_call> show_everything(const http_call& call) {
  query_reader in{call.query};
  queue_filter filter{in};
  auto window = read_window(in, call.now);
  if (in.failed())
    return plain_error(errc::bad_request, in.problem());
  history_request asked;
  asked.tenant = call.tenant;
  return node_call{
    [=, now = call.now](const node_services& of, const answer_port& answer) {
      gather_history(of, window, asked, [=](const gathered_history& found) {
        auto rows = of.node.rows(of.group_of(asked.tenant));
        of.read([=] {
          answer(write_everything(*rows, now, asked.tenant, filter, found));
        });
      });
    }};
}

parsed<node_call> show_message_series(const http_call& call) {
  query_reader in{call.query};
  auto interval = in.text("interval").value_or("hour");
  uint32_t minutes = interval == "minute" ? 1
                     : interval == "hour" ? 60
                     : interval == "day"  ? 1440
                                          : 0;
  if (minutes == 0)
    in.fail("interval must be minute, hour or day");
  if (in.failed())
    return plain_error(errc::bad_request, in.problem());
  time_window window{call.now - 24 * hour_us, call.now, minutes};
  history_request asked;
  asked.tenant = call.tenant;
  return node_call{[=](const node_services& of, const answer_port& answer) {
    gather_history(of, window, asked, [=](const gathered_history& found) {
      json_writer out{16384};
      out.begin_object().key("dataPoints").begin_array();
      for (auto bucket : window.buckets()) {
        auto at = found.buckets.find(bucket);
        out.begin_object().time("timestamp", time_of(bucket));
        if (at == found.buckets.end())
          out.null("messages");
        else
          out.number("messages",
                     counts_in(at->second, nullptr)[use::push_messages]);
        out.end_object();
      }
      out.end_array()
        .text("interval", interval)
        .time("from", window.from)
        .time("to", window.to);
      write_missing(out, found);
      answer({200, out.end_object().take(), {}});
    });
  }};
}

} // namespace queen::net
