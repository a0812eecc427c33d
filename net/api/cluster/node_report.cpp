#include "net/api/cluster/node_report.hpp"

#include "actors/node/node.hpp"
#include "config/json/json_writer.hpp"
#include "config/version.hpp"
#include "net/metrics/node_metrics.hpp"

#include <cmath>

#include <fmt/format.h>

namespace queen::net {

namespace {

constexpr uint64_t window_s = 60;

uint64_t rounded(double rate) {
  return static_cast<uint64_t>(std::llround(std::max(0.0, rate)));
}

uint64_t percent(uint64_t part, uint64_t total) {
  return total == 0 ? 0 : part * 100 / total;
}

json_writer& decimal(json_writer& out, std::string_view name, double value) {
  return out.raw(name, fmt::format("{:.2f}", value));
}

void write_store(json_writer& out, const node_services& services) {
  uint64_t used = 0;
  for (uint32_t g = 0; g < services.node.groups(); ++g)
    used += services.node.store(g).size().disk_bytes;
  auto& disk = services.metrics.machine();
  auto full = disk.disk_total_bytes * services.settings.disk_high_percent / 100;
  auto capacity = used + full - std::min(full, disk.disk_used_bytes);
  out.key("store")
    .begin_object()
    .number("usedBytes", used)
    .number("mapBytes", capacity)
    .number("mapUsedPct", percent(used, capacity))
    .end_object();
}

void write_host(json_writer& out, const node_services& services) {
  auto& host = services.metrics.machine();
  auto high = services.settings.disk_high_percent;
  out.key("host")
    .begin_object()
    .number("cpus", host.cpus)
    .number("cpuPct", rounded((services.metrics.rate(node_metrics::user_us) +
                               services.metrics.rate(node_metrics::system_us)) /
                              1e4))
    .number("cpuWindowSeconds", window_s)
    .number("rssBytes", host.resident_bytes)
    .number("anonBytes", host.anonymous_bytes)
    .number("memLimitBytes", host.memory_limit_bytes)
    .key("disk")
    .begin_object()
    .number("totalBytes", host.disk_total_bytes)
    .number("usedBytes", host.disk_used_bytes)
    .number("usedPct", percent(host.disk_used_bytes, host.disk_total_bytes))
    .number("highPct", high)
    .number("lowPct", high)
    .boolean("writesRefused", services.node.status(0).storage_full.load())
    .end_object()
    .end_object();
}

void write_rates(json_writer& out, const node_metrics& metrics,
                 size_t received_counter, size_t sent_counter,
                 std::string_view received, std::string_view sent) {
  out.number(received, rounded(metrics.rate(received_counter)))
    .number(sent, rounded(metrics.rate(sent_counter)));
}

void write_traffic(json_writer& out, const node_metrics& metrics) {
  out.key("traffic").begin_object().number("windowSeconds", window_s);
  out.key("network").begin_object();
  write_rates(out, metrics, node_metrics::network_in, node_metrics::network_out,
              "receivedBytesPerSec", "sentBytesPerSec");
  out.end_object().key("disk").begin_object();
  write_rates(out, metrics, node_metrics::disk_read, node_metrics::disk_written,
              "readBytesPerSec", "writtenBytesPerSec");
  out.end_object().key("raft").begin_object();
  double received = 0, sent = 0;
  for (size_t i = 0; i < node_metrics::channels; ++i) {
    received += metrics.rate(node_metrics::first_channel + i);
    sent +=
      metrics.rate(node_metrics::first_channel + node_metrics::channels + i);
  }
  out.number("receivedBytesPerSec", rounded(received))
    .number("sentBytesPerSec", rounded(sent));
  for (size_t i = 0; i < node_metrics::channels; ++i) {
    out.key(channel_names[i]).begin_object();
    write_rates(out, metrics, node_metrics::first_channel + i,
                node_metrics::first_channel + node_metrics::channels + i,
                "receivedBytesPerSec", "sentBytesPerSec");
    out.end_object();
  }
  out.end_object().end_object();
}

/// Writes only what is configured.
void write_maintenance(json_writer& out, const maintenance_status& status) {
  if (const auto backups = status.backups(); backups.due != 0)
    out.key("backup")
      .begin_object()
      .time("lastSuccessAt", backups.last_success)
      .time("dueAt", backups.due)
      .text_or_null("lastError", backups.last_error)
      .end_object();
  if (const auto certificates = status.certificates(); !certificates.empty()) {
    out.key("certificates").begin_array();
    for (const auto& [setting, expires_at] : certificates)
      out.begin_object()
        .text("setting", setting)
        .time("expiresAt", expires_at)
        .end_object();
    out.end_array();
  }
}

void write_work(json_writer& out, const node_metrics& metrics) {
  out.key("work").begin_object().number("windowSeconds", window_s);
  decimal(out, "commandsPerSec", metrics.rate(node_metrics::commands));
  decimal(out, "commitsPerSec", metrics.rate(node_metrics::commits));
  decimal(out, "transactionsPerSec", metrics.rate(node_metrics::transactions));
  out.key("connections")
    .begin_object()
    .number("broker", metrics.server_totals().connections_open)
    .end_object()
    .end_object();
}

std::string_view state_of(const actors::raft_view& view) {
  return view.leader == view.self ? "leader"
         : view.leader == 0       ? "candidate"
                                  : "follower";
}

void write_replication(json_writer& out, const actors::raft_view& view) {
  if (view.leader != view.self) {
    out.null("replication");
    return;
  }
  out.key("replication").begin_array();
  for (auto& [id, follower] : view.followers) {
    out.begin_object()
      .number("nodeId", id)
      .number("matchIndex", follower.match);
    if (follower.silent_us)
      out.number("heartbeatAgeMs",
                 static_cast<uint64_t>(*follower.silent_us / 1000));
    else
      out.null("heartbeatAgeMs");
    out.end_object();
  }
  out.end_array();
}

} // namespace

std::string report_node(const node_services& services,
                        const actors::raft_view& view, report_form form) {
  json_writer out{2048};
  bool with_cluster = form == report_form::status;
  out.begin_object();
  if (with_cluster)
    out.id_or_null("clusterId", services.node.cluster()).text("engine", "raft");
  out.text("version", version)
    .text("hostname", services.metrics.hostname())
    .number("nodeId", view.self);
  if (with_cluster)
    out.number("self", view.self);
  out.number("leaderId", view.leader)
    .number("term", view.term)
    .text("state", state_of(view));
  auto self_entry = view.members.find(view.self);
  bool member = self_entry != view.members.end();
  out.text("role", member && self_entry->second.voter ? "voter" : "learner");
  if (with_cluster)
    out.boolean("singleNode", view.members.size() <= 1)
      .number("voters", raft::voters_of(view.members).size());
  out.boolean("local", form != report_form::other_member)
    .boolean("reachable", true)
    .null("error")
    .number("uptimeSeconds", static_cast<uint64_t>(services.metrics.uptime_s()))
    .number("lastLogIndex", view.last)
    .number("committedIndex", view.committed)
    .number("appliedIndex", view.applied)
    .number("durableIndex", view.durable)
    .number("inflight", view.waiting)
    .number("proposals", services.node.counters(0).proposals.load())
    .text_or_null("raftAddr", member ? self_entry->second.raft : "")
    .text_or_null("httpAddr", member ? self_entry->second.http : "");
  if (with_cluster)
    write_replication(out, view);
  out.key("log")
    .begin_object()
    .number("files", services.node.log_stats().segments.load())
    .number("bytes", services.node.log_stats().bytes.load())
    .end_object();
  write_store(out, services);
  write_host(out, services);
  write_traffic(out, services.metrics);
  write_work(out, services.metrics);
  write_maintenance(out, services.metrics.maintenance());
  if (const auto archive = services.node.archive())
    out.key("archive")
      .begin_object()
      .number("delaySeconds", archive->delay_us / domain::second_us)
      .number("gaps", archive->gaps)
      .time("lastGapAt", archive->last_gap_at)
      .text_or_null("lastError", archive->last_error)
      .boolean("restorable", archive->is_restorable)
      .number("unprotectedSeconds", archive->unprotected_us / domain::second_us)
      .time("lastBaseAt", archive->shipped_base_at)
      .end_object();
  return out.end_object().take();
}

void write_progress(json_writer& out, const actors::raft_view& leader,
                    raft::node_id member) {
  auto follower = leader.followers.find(member);
  if (follower == leader.followers.end()) {
    out.null("matchIndex").null("lagEntries").null("heartbeatAgeMs");
    return;
  }
  auto match = std::min(follower->second.match, leader.last);
  out.number("matchIndex", match).number("lagEntries", leader.last - match);
  if (auto silent = follower->second.silent_us)
    out.number("heartbeatAgeMs", static_cast<uint64_t>(*silent / 1000));
  else
    out.null("heartbeatAgeMs");
}

} // namespace queen::net
