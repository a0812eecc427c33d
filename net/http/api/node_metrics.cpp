#include "net/http/api/node_metrics.hpp"

#include "net/http/api/gather_history.hpp"
#include "net/peer/peer_traffic.hpp"

#include <algorithm>

namespace queen::net {

namespace {

usage sum_of(const usage_map& rows) {
  usage out;
  for (auto& [where, row] : rows) {
    auto counts = row;
    counts.see({});
    out.add(counts);
  }
  return out;
}

uint64_t messages_of(const usage& row) {
  return row[use::push_messages] + row[use::pop_messages];
}

void write_summary(json_writer& out, const usage& all,
                   const gathered_history& found) {
  uint64_t pending = 0;
  for (auto& [where, row] : found.now)
    pending += where.group.empty() ? row[use::pending] : 0;
  out.key("summary")
    .begin_object()
    .number("totalPushMessages", all[use::push_messages])
    .number("totalPushRequests", all[use::push_requests])
    .number("totalPopMessages", all[use::pop_messages])
    .number("totalPopRequests", all[use::pop_requests])
    .number("totalAckMessages", all[use::ack_success])
    .number("totalAckRequests", all[use::ack_requests])
    .number("totalAckFailed", all[use::ack_failed])
    .number("totalDbErrors", 0)
    .number("totalDlq", all[use::dead_letters])
    .number("pendingMessages", pending)
    .end_object();
}

void write_queues(json_writer& out, const gathered_history& found) {
  std::map<std::string, usage> queues;
  for (auto& [bucket, rows] : found.buckets)
    for (auto& [where, row] : rows)
      if (row[use::pop_messages] > 0)
        queues[where.queue].add(row);
  out.key("queues").begin_array();
  for (auto& [name, row] : queues) {
    out.begin_object()
      .text("queueName", name)
      .number("popCount", row[use::pop_messages]);
    write_lag(out, row);
    out.end_object();
  }
  out.end_array();
}

void write_workers(json_writer& out, const gathered_history& found) {
  out.key("workers").begin_array();
  for (auto& node : found.nodes) {
    uint64_t messages = 0;
    machine_minute all;
    for (auto& one : node.periods) {
      messages += messages_of(sum_of(one.rows));
      all.add(one.machine);
    }
    auto& late = all[reading::loop_lag_ms];
    auto last =
      node.periods.empty()
        ? 0
        : std::min(found.window.to, time_of(node.periods.back().begins +
                                            found.window.bucket_minutes));
    out.begin_object()
      .text("hostname", node.hostname)
      .number("workerId", 0)
      .time("lastSeen", last)
      .number("messagesProcessed", messages)
      .number("avgEventLoopLagMs", all.looks == 0 ? 0 : late.sum / all.looks)
      .number("maxEventLoopLagMs", late.most)
      .end_object();
  }
  out.end_array();
}

void write_point(json_writer& out, int64_t bucket, const usage& row,
                 double minutes) {
  out.begin_object()
    .time("timestamp", time_of(bucket))
    .number("pushRequests", row[use::push_requests])
    .number("pushMessages", row[use::push_messages])
    .number("popRequests", row[use::pop_requests])
    .number("popMessages", row[use::pop_messages])
    .number("ackRequests", row[use::ack_requests])
    .number("ackMessages", row[use::ack_success]);
  write_per_second(out, "pushPerSecond", row[use::push_messages], minutes);
  write_per_second(out, "popPerSecond", row[use::pop_messages], minutes);
  write_per_second(out, "ackPerSecond", row[use::ack_success], minutes);
  out.number("dlqCount", row[use::dead_letters])
    .number("lagCount", row[use::pop_messages]);
  write_lag(out, row);
  out.end_object();
}

rendered write_worker_metrics(const gathered_history& found) {
  usage all;
  for (auto& [bucket, rows] : found.buckets)
    all.add(sum_of(rows));
  json_writer out{32768};
  out.begin_object();
  write_window(out, found.window);
  out.number("pointCount", found.buckets.size());
  write_missing(out, found);
  write_summary(out, all, found);
  write_queues(out, found);
  write_workers(out, found);
  out.key("timeSeries").begin_array();
  for (auto& [bucket, rows] : found.buckets)
    write_point(out, bucket, sum_of(rows),
                found.window.elapsed_minutes(bucket));
  return {200, out.end_array().end_object().take(), {}};
}

// -- machines -----------------------------------------------------------------

struct leaf {
  std::string_view name;
  reading what;
};

void write_leaf(json_writer& out, std::string_view name,
                const machine_minute& m, reading what) {
  auto& g = m[what];
  out.key(name)
    .begin_object()
    .number("avg", m.looks == 0 ? 0 : g.sum / m.looks)
    .number("min", g.least)
    .number("max", g.most)
    .number("last", g.last)
    .end_object();
}

void write_leaves(json_writer& out, std::string_view group,
                  const machine_minute& m, std::initializer_list<leaf> leaves) {
  out.key(group).begin_object();
  for (auto& one : leaves)
    write_leaf(out, one.name, m, one.what);
  out.end_object();
}

reading after(reading first, size_t steps) {
  return static_cast<reading>(static_cast<size_t>(first) + steps);
}

void write_traffic(json_writer& out, const machine_minute& m) {
  out.key("raft_traffic").begin_object();
  write_leaf(out, "received_bytes_per_sec", m, reading::raft_received);
  write_leaf(out, "sent_bytes_per_sec", m, reading::raft_sent);
  for (size_t i = 0; i < channel_names.size(); ++i) {
    out.key(channel_names[i]).begin_object();
    write_leaf(out, "received_bytes_per_sec", m,
               after(reading::raft_received, i + 1));
    write_leaf(out, "sent_bytes_per_sec", m, after(reading::raft_sent, i + 1));
    out.end_object();
  }
  out.end_object();
}

void write_machine(json_writer& out, const machine_minute& m) {
  out.key("metrics").begin_object();
  write_leaves(
    out, "cpu", m,
    {{"user_us", reading::user_us}, {"system_us", reading::system_us}});
  write_leaves(out, "memory", m,
               {{"rss_bytes", reading::resident_bytes},
                {"virtual_bytes", reading::virtual_bytes}});
  write_leaves(out, "disk", m,
               {{"used_bytes", reading::disk_used_bytes},
                {"total_bytes", reading::disk_total_bytes},
                {"read_bytes_per_sec", reading::disk_read},
                {"written_bytes_per_sec", reading::disk_written}});
  write_leaves(out, "network", m,
               {{"received_bytes_per_sec", reading::network_received},
                {"sent_bytes_per_sec", reading::network_sent}});
  write_leaves(out, "raft", m,
               {{"applied_lag", reading::applied_lag},
                {"inflight", reading::inflight},
                {"log_bytes", reading::log_bytes},
                {"log_files", reading::log_files},
                {"map_used_pct", reading::map_used}});
  write_traffic(out, m);
  write_leaves(out, "work", m,
               {{"commands_per_sec", reading::commands},
                {"commits_per_sec", reading::commits},
                {"transactions_per_sec", reading::transactions}});
  out.key("connections").begin_object();
  write_leaf(out, "broker", m, reading::connections);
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

rendered write_system_metrics(const gathered_history& found) {
  json_writer out{65536};
  out.begin_object();
  write_window(out, found.window);
  out.number("pointCount", found.buckets.size())
    .number("replicaCount", found.nodes.size());
  write_missing(out, found);
  out.key("replicas").begin_array();
  for (auto& node : found.nodes) {
    out.begin_object()
      .text("hostname", node.hostname)
      .number("port", node.port)
      .text("workerId", "worker-0")
      .key("timeSeries")
      .begin_array();
    for (auto& one : node.periods) {
      out.begin_object()
        .time("timestamp", time_of(one.begins))
        .number("sampleCount", one.machine.looks);
      write_machine(out, one.machine);
      out.end_object();
    }
    out.end_array().end_object();
  }
  return {200, out.end_array().end_object().take(), {}};
}

parsed<node_call> about_nodes(const http_call& call,
                              rendered (*write)(const gathered_history&)) {
  query_reader in{call.query};
  auto window = read_window(in, call.now);
  if (in.failed())
    return plain_error(errc::bad_request, in.problem());
  history_request asked;
  asked.tenant = call.tenant;
  asked.machine = true; // also tells how late the io thread was
  return node_call{[=](const node_services& of, const answer_port& answer) {
    gather_history(of, window, asked,
                   [=](const auto& found) { answer(write(found)); });
  }};
}

} // namespace

parsed<node_call> show_worker_metrics(const http_call& call) {
  return about_nodes(call, &write_worker_metrics);
}

parsed<node_call> show_system_metrics(const http_call& call) {
  return about_nodes(call, &write_system_metrics);
}

} // namespace queen::net
