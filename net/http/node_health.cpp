#include "net/http/node_health.hpp"

#include "config/version.hpp"
#include "net/http/api/service.hpp"
#include "net/http/json/json_writer.hpp"
#include "net/http/metrics/numbers.hpp"

#include <algorithm>

namespace queen::net {

using namespace std::chrono_literals;

/// The lowest at which a group writes.
static format_level format_level_of(const actors::node& node) {
  auto lowest = newest_level;
  for (uint32_t g = 0; g < node.groups(); ++g)
    lowest = std::min(lowest, node.status(g).level.load());
  return lowest;
}

// Committed first: read after it, applied can only be nearer.
static uint64_t committed_in(const actors::group_status& s) {
  return std::max(s.commit.load(), s.leader_commit.load());
}

void node_health::observe(time_point now) {
  for (uint32_t g = 0; g < node_.groups(); ++g) {
    auto& s = node_.status(g);
    bool own = s.leader.load() == node_.self();
    auto committed = committed_in(s);
    readiness_.look(g,
                    {s.quorum.load() && (!own || s.leads.load()),
                     s.caught_up.load(), committed, s.applied.load()},
                    now.time_since_epoch() / 1us);
  }
}

static const char* role_of(const actors::group_status& s, uint64_t self) {
  if (s.leads.load())
    return "leader";
  auto leader = s.leader.load();
  return leader == 0 || leader == self ? "candidate" : "follower";
}

node_health::raft_numbers node_health::all_groups() const {
  raft_numbers all;
  for (uint32_t g = 0; g < node_.groups(); ++g) {
    auto& s = node_.status(g);
    uint64_t agreed = committed_in(s), done = s.applied.load();
    all.term = std::max(all.term, s.term.load());
    all.applied += done;
    all.commit += agreed;
    all.lag = std::max(all.lag, agreed > done ? agreed - done : 0);
  }
  return all;
}

uint64_t node_health::quorum_silent_ms() const {
  int64_t worst = 0;
  for (uint32_t g = 0; g < node_.groups(); ++g)
    worst =
      std::max(worst, env_.steady_us() - node_.pulse(g).quorum_at_us.load());
  return static_cast<uint64_t>(worst / 1000);
}

rendered node_health::metrics(time_point now, const numbers& counters) {
  observe(now);
  auto all = all_groups();
  process_numbers out;
  auto& used = counters.machine();
  out.uptime_s = counters.uptime_s();
  out.requests = counters.edge().requests;
  out.resident_bytes = used.resident_bytes;
  out.user_s = static_cast<double>(used.user_us) / 1e6;
  out.system_s = static_cast<double>(used.system_us) / 1e6;
  out.messages = counters.pushes();
  out.role = role_of(node_.status(0), node_.self());
  out.leader = readiness_.led();
  out.term = all.term;
  out.applied = all.applied;
  out.commit = all.commit;
  out.quorum_ack_ms = quorum_silent_ms();
  return show_metrics(out);
}

rendered node_health::health(time_point now, bool draining, bool disk_full) {
  observe(now);
  auto missing = draining ? "this node is shutting down" : readiness_.missing();
  json_writer out{512};
  auto all = all_groups();
  auto self = node_.self();
  out.begin_object()
    .text("status", missing.empty() ? "healthy" : "unhealthy")
    .text("engine", "raft")
    .text("version", version)
    .text("clock", env_.moved() ? "manual" : "system");
  if (!missing.empty())
    out.text("reason", missing);
  out.key("raft").begin_object();
  out.number("node", self)
    .text("role", role_of(node_.status(0), self))
    .boolean("leader", readiness_.led())
    .number("leaderId", node_.status(0).leader.load())
    .number("term", all.term)
    .number("applied", all.applied)
    .number("commit", all.commit)
    .number("lag", all.lag)
    .number("lagMs", static_cast<uint64_t>(readiness_.lag_us() / 1000))
    .number("quorumAckMs", quorum_silent_ms())
    .boolean("storageReady", !disk_full)
    .number("clusterVersion", format_level_of(node_))
    .number("kinds", std::variant_size_v<domain::effect>);
  // No entry is ever skipped, and a node that cannot apply one ends.
  out.key("apply").begin_object().null("failure");
  out.key("skipped").begin_array().end_array().end_object();
  out.key("groups").begin_array();
  for (uint32_t g = 0; g < node_.groups(); ++g) {
    auto& s = node_.status(g);
    out.begin_object()
      .number("group", g)
      .text("role", role_of(s, self))
      .number("leader", s.leader.load())
      .number("term", s.term.load())
      .number("applied", s.applied.load())
      .number("commit", s.commit.load())
      .number("restarts", s.restarts.load())
      .end_object();
  }
  out.end_array().end_object().end_object();
  return {missing.empty() ? 200u : 503u, out.take(), {}};
}

} // namespace queen::net
