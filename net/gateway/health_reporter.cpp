#include "net/gateway/health_reporter.hpp"

#include "actors/protocol/tenant_guard.hpp"
#include "config/json/json_writer.hpp"
#include "config/version.hpp"
#include "net/api/cluster/service.hpp"
#include "net/metrics/node_metrics.hpp"

#include <algorithm>

namespace queen::net {

using namespace std::chrono_literals;

// Read this before the applied index, so that a race can only understate the
// lag.
static uint64_t committed_in(const actors::group_status& status) {
  return std::max(status.commit.load(), status.leader_commit.load());
}

void health_reporter::tick(time_point now, bool disk_full) {
  now_ = now;
  disk_full_ = disk_full;
  observe();
}

void health_reporter::observe() {
  for (uint32_t g = 0; g < node_.groups(); ++g) {
    auto& status = node_.status(g);
    bool is_self = status.leader.load() == node_.self();
    auto committed = committed_in(status);
    readiness_.observe(
      g,
      {status.quorum.load() && (!is_self || status.leads.load()),
       status.caught_up.load(), committed, status.applied.load()},
      now_.time_since_epoch() / 1us);
  }
}

static const char* role_of(const actors::group_status& status, uint64_t self) {
  if (status.leads.load())
    return "leader";
  auto leader = status.leader.load();
  return leader == 0 || leader == self ? "candidate" : "follower";
}

health_reporter::raft_totals health_reporter::all_groups() const {
  raft_totals totals;
  for (uint32_t g = 0; g < node_.groups(); ++g) {
    auto& status = node_.status(g);
    uint64_t committed = committed_in(status), applied = status.applied.load();
    totals.term = std::max(totals.term, status.term.load());
    totals.applied += applied;
    totals.commit += committed;
    totals.lag =
      std::max(totals.lag, committed > applied ? committed - applied : 0);
  }
  return totals;
}

uint64_t health_reporter::quorum_silent_ms() const {
  int64_t worst = 0;
  for (uint32_t g = 0; g < node_.groups(); ++g)
    worst =
      std::max(worst, env_.steady_us() - node_.counters(g).quorum_at_us.load());
  return static_cast<uint64_t>(worst / 1000);
}

http_response health_reporter::metrics(const node_metrics& counters) {
  observe();
  auto totals = all_groups();
  process_metrics out;
  auto& usage = counters.machine();
  out.uptime_s = counters.uptime_s();
  out.requests = counters.server_totals().requests;
  out.resident_bytes = usage.resident_bytes;
  out.user_s = static_cast<double>(usage.user_us) / 1e6;
  out.system_s = static_cast<double>(usage.system_us) / 1e6;
  out.messages = counters.requests().pushes();
  out.role = role_of(node_.status(0), node_.self());
  out.leader = readiness_.all_have_leaders();
  out.term = totals.term;
  out.applied = totals.applied;
  out.commit = totals.commit;
  out.quorum_ack_ms = quorum_silent_ms();
  return show_metrics(out);
}

http_response health_reporter::health() {
  observe();
  std::string missing{readiness_.not_ready_reason()};
  if (missing.empty() && node_.is_blocked_by_disks())
    missing = node_.stalled_nodes().empty()
                ? "no write can commit, because a node that the majority needs "
                  "lacks committed entries"
                : "no write can commit, because a disk that the majority needs "
                  "has stalled";
  if (auto obstacle = node_.upgrade_obstacle())
    missing = std::move(*obstacle);
  else if (missing.empty() && node_.level() < serving_level)
    missing = "this node waits for the format level to be raised";
  if (const auto* tenants = node_.tenants())
    if (const auto checked = tenants->check_health(); !checked)
      missing = checked.reason().detail;
  if (draining_)
    missing = "this node is shutting down";
  else if (missing.empty() && !has_token_keys_)
    missing = "this node has not been able to fetch keys from JWT_JWKS_URL";
  json_writer out{512};
  auto totals = all_groups();
  auto self = node_.self();
  out.begin_object()
    .text("status", missing.empty() ? "healthy" : "unhealthy")
    .text("engine", "raft")
    .text("version", version)
    .text("clock", env_.manual() ? "manual" : "system");
  if (const auto& origin = node_.fork())
    out.key("fork")
      .begin_object()
      .text("cluster", origin->cluster)
      .number("group", origin->group)
      .number("entry", origin->entry)
      .end_object();
  if (!missing.empty())
    out.text("reason", missing);
  out.key("raft").begin_object();
  out.number("node", self)
    .text("role", role_of(node_.status(0), self))
    .boolean("leader", readiness_.all_have_leaders())
    .number("leaderId", node_.status(0).leader.load())
    .number("term", totals.term)
    .number("applied", totals.applied)
    .number("commit", totals.commit)
    .number("lag", totals.lag)
    .number("lagMs", static_cast<uint64_t>(readiness_.lag_us() / 1000))
    .number("quorumAckMs", quorum_silent_ms())
    .boolean("storageReady", !disk_full_)
    .number("clusterVersion", node_.level())
    .number("kinds", std::variant_size_v<domain::effect>);
  // No entry is ever skipped: a node that cannot apply one exits.
  out.key("apply").begin_object().null("failure");
  out.key("skipped").begin_array().end_array().end_object();
  out.key("groups").begin_array();
  for (uint32_t g = 0; g < node_.groups(); ++g) {
    auto& status = node_.status(g);
    out.begin_object()
      .number("group", g)
      .text("role", role_of(status, self))
      .number("leader", status.leader.load())
      .number("term", status.term.load())
      .number("applied", status.applied.load())
      .number("commit", status.commit.load())
      .number("restarts", status.restarts.load())
      .end_object();
  }
  out.end_array().end_object().end_object();
  return {missing.empty() ? 200u : 503u, out.take(), {}};
}

} // namespace queen::net
