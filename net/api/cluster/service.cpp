#include "net/api/cluster/service.hpp"

#include "config/json/json_writer.hpp"
#include "net/api/openapi/document.hpp"
#include "net/api/route.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace queen::net {

namespace {

std::string two_decimals(double value) {
  return fmt::format("{:.2f}", value);
}

void write_rate(json_writer& out, std::string_view name, uint64_t total,
                double seconds) {
  out.key(name)
    .begin_object()
    .number("total", total)
    .raw("rate", two_decimals(static_cast<double>(total) / seconds))
    .end_object();
}

http_response show_status() {
  return {200, R"({"status":"ok"})", {}};
}

std::string_view role_name(role roles) {
  for (auto [candidate, name] : {std::pair{role::admin, "admin"},
                                 {role::read_write, "read-write"},
                                 {role::read_only, "read-only"},
                                 {role::write_only, "write-only"}})
    if (has_any(roles, candidate))
      return name;
  return "none";
}

/// Without tokens every caller is an administrator.
http_response show_identity(const request_context& request) {
  auto user = request.principal ? std::string_view{request.principal->subject}
                                : "standalone";
  auto role = request.principal ? role_name(request.principal->roles) : "admin";
  json_writer out;
  out.begin_object()
    .text("user", user)
    .text("role", role)
    .key("clusters")
    .begin_array()
    .begin_object()
    .text("name", "local")
    .text("role", role)
    .end_object()
    .end_array()
    .end_object();
  return {200, out.take(), {}};
}

http_response show_openapi() {
  static const std::string document = openapi::document();
  return {200, document, {}};
}

constexpr std::string_view service_schemas = R"(
Health = {
  status: 'healthy' | 'unhealthy' "whether the node is ready to serve"
  engine: text
  version: text "the broker's version"
  clock: 'system' | 'manual'
  fork?: {cluster: text "the source cluster's id",
    group: int "the Raft group's id",
    entry: int "the first entry that the fork lacks"}
  reason?: text "why the node is unhealthy"
  raft: {
    node: int
    role: RaftRole
    leader: bool "every Raft group has a known leader with a quorum"
    leaderId: int
    term: int
    applied: int "the last applied log index"
    commit: int
    lag: int "committed log entries not yet applied"
    lagMs: int
    quorumAckMs?: int | null
    storageReady: bool
    clusterVersion: int "the format level"
    kinds: int
    apply: {failure: text | null, skipped: [any] "always empty"}
    groups: [{
      group: int "the Raft group's id"
      role: RaftRole
      leader: int
      term: int
      applied: int "the last applied log index"
      commit: int
      restarts: int
    }]
  } "this node's Raft state"
}
RaftRole = 'leader' | 'follower' | 'learner' | 'candidate' | 'stopped'
Rate = {total: int "the count since the node started",
  rate: number "the count per second"}
)";

constexpr route service_routes[] = {
  {"GET",
   "/health",
   access_level::anonymous,
   scope_rule::unrestricted,
   served_by_gateway,
   {.id = "health",
    .summary = "Reports whether this node is ready to serve",
    .responses = "200: Health 503: Health"}},
  {"GET",
   "/livez",
   access_level::anonymous,
   scope_rule::unrestricted,
   handler<&show_status>,
   {.id = "liveness",
    .summary = "Whether the process works, whatever the state of the cluster",
    .responses = R"(200: {status: 'ok' "always ok"})"}},
  {"GET",
   "/openapi.json",
   access_level::read_only,
   scope_rule::unrestricted,
   handler<&show_openapi>,
   {.id = "getOpenApi",
    .summary = "This document, as the node's version generates it",
    .responses = "200: any"}},
  {"GET",
   "/metrics",
   access_level::read_only,
   scope_rule::unrestricted,
   served_by_gateway,
   {.id = "metrics",
    .summary = "Returns this node's totals and rates",
    .responses = R"(200: {
     uptime: int "seconds since the node started"
     requests: Rate
     messages: Rate "messages pushed"
     memory: {rss: int "resident memory in bytes"}
     cpu: {user: number "CPU use in percent", system: number}
     raft: {
       role: RaftRole
       leader: bool "whether a leader is known"
       term: int
       applied: int "the last applied log index"
       commit: int
       lag: int "committed log entries not yet applied"
       quorumAckMs?: int | null} "this node's Raft state"} or 'text/plain')"}},
  {"GET",
   "/status",
   access_level::read_only,
   scope_rule::unrestricted,
   handler<&show_status>,
   {.id = "ping",
    .summary = "Reports that the process is running",
    .responses = R"(200: {status: 'ok' "always ok"})"}},
  {"GET",
   "/auth/me",
   access_level::any_token,
   scope_rule::unrestricted,
   handler<&show_identity>,
   {.id = "whoAmI",
    .summary = "Returns the caller's identity and role",
    .responses = R"(200: {
     user: text
     role: text "the caller's access role"
     clusters: [{name: text "the cluster's name",
       role: text "the caller's access role"}]})"}},
};

} // namespace

http_response show_metrics(const process_metrics& process) {
  auto seconds = std::max(process.uptime_s, 1.0);
  json_writer out{512};
  out.begin_object().number("uptime", static_cast<uint64_t>(process.uptime_s));
  write_rate(out, "requests", process.requests, seconds);
  write_rate(out, "messages", process.messages, seconds);
  out.key("memory")
    .begin_object()
    .number("rss", process.resident_bytes)
    .end_object()
    .key("cpu")
    .begin_object()
    .raw("user", two_decimals(100 * process.user_s / seconds))
    .raw("system", two_decimals(100 * process.system_s / seconds))
    .end_object()
    .key("raft")
    .begin_object()
    .text("role", process.role)
    .boolean("leader", process.leader)
    .number("term", process.term)
    .number("applied", process.applied)
    .number("commit", process.commit)
    .number("lag", process.commit - std::min(process.commit, process.applied))
    .number("quorumAckMs", process.quorum_ack_ms)
    .end_object()
    .end_object();
  return {200, out.take(), {}};
}

resource service_resource() {
  return {service_routes, service_schemas};
}

} // namespace queen::net
