#include "net/api/cluster/raft_nodes.hpp"

#include "actors/node/node.hpp"
#include "net/api/cluster/node_report.hpp"
#include "net/api/peer_queries.hpp"
#include "net/api/route.hpp"

#include <sstream>

namespace queen::net {

using actors::raft_view;

namespace {

std::vector<raft::node_id> others_of(const raft_view& view) {
  std::vector<raft::node_id> out;
  for (auto& [id, member] : view.members)
    if (id != view.self)
      out.push_back(id);
  return out;
}

/// Raft group 0, in which a member is a voter only if it votes in every group.
raft_view common_view(const std::vector<raft_view>& views) {
  auto out = views.at(0);
  for (const auto& view : views) {
    const auto voters = raft::voters_of(view.members);
    for (auto& [id, member] : out.members)
      member.voter = member.voter && voters.contains(id);
  }
  return out;
}

std::vector<raft_view> led_by(raft::node_id self,
                              std::vector<raft_view> views) {
  std::erase_if(views, [&](auto& view) { return view.leader != self; });
  return views;
}

/// Returns the leader's view of Raft group 0, or an empty view if the leader
/// did not reply.
raft_view leader_view(const raft_view& own,
                      const std::map<raft::node_id, member_status>& others) {
  if (own.leader == own.self)
    return own;
  auto leader = others.find(own.leader);
  if (leader != others.end())
    for (auto& view : leader->second.leads)
      if (view.group == 0)
        return view;
  return {};
}

std::map<raft::node_id, member_status>
decode_statuses(const peer_replies& replies) {
  std::map<raft::node_id, member_status> out;
  for (auto& [id, reply] : replies)
    if (reply)
      out.emplace(id, decode_member_status(*reply));
  return out;
}

/// The entry of a member that did not reply.
std::string missing_member(raft::node_id id, const raft::member& member,
                           const std::string& failure) {
  json_writer out;
  return out.begin_object()
    .number("nodeId", id)
    .text("role", member.voter ? "voter" : "learner")
    .boolean("local", false)
    .boolean("reachable", false)
    .text("error", failure)
    .text_or_null("raftAddr", member.raft)
    .text_or_null("httpAddr", member.http)
    .end_object()
    .take();
}

http_response members_of(const node_services& services, const raft_view& own,
                         const peer_replies& replies) {
  auto statuses = decode_statuses(replies);
  auto leader = leader_view(own, statuses);
  const auto lagging = services.node.lagging_nodes();
  json_writer out{4096};
  out.begin_object()
    .id_or_null("clusterId", services.node.cluster())
    .text("engine", "raft")
    .number("self", own.self)
    .number("leaderId", own.leader)
    .number("term", own.term)
    .number("voters", raft::voters_of(own.members).size())
    .key("members")
    .begin_array();
  for (auto& [id, member] : own.members) {
    std::string report;
    if (id == own.self)
      report = report_node(services, own, report_form::own_member);
    else if (auto status = statuses.find(id); status != statuses.end())
      report = status->second.json;
    else
      report = missing_member(id, member, replies.at(id).reason().detail);
    json_writer progress;
    progress.begin_object();
    write_progress(progress, leader, id);
    if (lagging.contains(id))
      progress.boolean("lagging", true);
    // Merge the two JSON objects.
    report.back() = ',';
    out.raw(report + progress.end_object().take().substr(1));
  }
  return {200, out.end_array().end_object().take(), {}};
}

http_response liveness_of(const raft_view& own, const raft_view& leader) {
  json_writer out;
  out.begin_object()
    .number("self", own.self)
    .number("leaderId", own.leader)
    .key("members")
    .begin_array();
  for (auto& [id, member] : own.members) {
    auto follower = leader.followers.find(id);
    bool tracked = follower != leader.followers.end();
    out.begin_object()
      .number("nodeId", id)
      .boolean("reachable", id == own.self || id == leader.self ||
                              (tracked && follower->second.heard));
    if (tracked && follower->second.silent_us)
      out.number("heartbeatAgeMs",
                 static_cast<uint64_t>(*follower->second.silent_us / 1000));
    else
      out.null("heartbeatAgeMs");
    out.end_object();
  }
  return {200, out.end_array().end_object().take(), {}};
}

node_task show_raft_status() {
  return [](const node_services& services, const response_callback& respond) {
    view_group(services, 0, [services, respond](const raft_view& view) {
      respond({200, report_node(services, view, report_form::status), {}});
    });
  };
}

node_task show_raft_members() {
  return [](const node_services& services, const response_callback& respond) {
    view_groups(services, [services, respond](const auto& views) {
      const raft_view own = common_view(views);
      query_peers(services, others_of(own), std::string{member_status_query},
                  [services, respond, own](const peer_replies& replies) {
                    respond(members_of(services, own, replies));
                  });
    });
  };
}

node_task show_liveness() {
  return [](const node_services& services, const response_callback& respond) {
    view_group(services, 0, [services, respond](const raft_view& own) {
      std::vector<raft::node_id> leader;
      if (own.leader != 0 && own.leader != own.self)
        leader.push_back(own.leader);
      query_peers(
        services, leader, std::string{member_status_query},
        [respond, own](const peer_replies& replies) {
          respond(liveness_of(own, leader_view(own, decode_statuses(replies))));
        });
    });
  };
}

constexpr std::string_view raft_nodes_schemas = R"(
Traffic = {receivedBytesPerSec: int, sentBytesPerSec: int}
RaftNode = {
  clusterId?: uuid | null
  engine?: text
  version?: text "the broker's version"
  hostname?: text
  nodeId: int
  self?: int
  leaderId?: int
  term?: int
  state?: 'leader' | 'follower' | 'candidate' "the node's Raft role"
  role: 'voter' | 'learner'
  singleNode?: bool
  voters?: int "the number of voters"
  local: bool
  reachable: bool
  error: text | null
  uptimeSeconds?: int
  lastLogIndex?: int
  committedIndex?: int
  appliedIndex?: int
  durableIndex?: int
  inflight?: int
  proposals?: int
  raftAddr: text | null
  httpAddr: text | null
  replication?: [{nodeId: int, matchIndex: int, heartbeatAgeMs: int | null}] | null "only on the leader"
  log?: {files: int, bytes: int}
  store?: {usedBytes: int, mapBytes: int, mapUsedPct: int}
  host?: {
    cpus: int
    cpuPct: int
    cpuWindowSeconds: int
    rssBytes: int
    anonBytes: int
    memLimitBytes: int
    disk: {
      totalBytes: int
      usedBytes: int
      usedPct: int
      highPct: int
      lowPct: int
      writesRefused: bool
    }
  }
  traffic?: {
    windowSeconds: int
    network: Traffic
    disk: {readBytesPerSec: int, writtenBytesPerSec: int}
    raft: {
      receivedBytesPerSec: int
      sentBytesPerSec: int
      replication: Traffic
      forward: Traffic
      snapshot: Traffic
      link: Traffic
      control: Traffic
    } "traffic between nodes"
  }
  work?: {
    windowSeconds: int
    commandsPerSec: number
    commitsPerSec: number
    transactionsPerSec: number
    connections: {broker: int}
  }
  backup?: {lastSuccessAt: time | null, dueAt: time, lastError: text | null}
  archive?: {delaySeconds: int "how far the archive is behind", gaps: int,
    lastGapAt: time | null, lastError: text | null,
    restorable?: bool "a shipped base leads to the newest log files",
    unprotectedSeconds?: int "how much a loss of the site would lose now",
    lastBaseAt?: time | null "when the last shipped base began"}
  certificates?: [{setting: text,
    expiresAt: time | null "when the certificate expires"}]
  matchIndex?: int | null
  lagEntries?: int | null
  heartbeatAgeMs?: int | null
  lagging?: bool "it has lacked a committed entry for 5 election timeouts"
}
)";

constexpr route raft_nodes_routes[] = {
  {"GET",
   "/api/v1/raft/status",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_raft_status>,
   {.id = "getRaftStatus",
    .summary = "Returns the status of this node",
    .responses = "200: RaftNode"}},
  {"GET",
   "/api/v1/raft/members",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_raft_members>,
   {.id = "listRaftMembers",
    .summary = "Returns the status of all nodes",
    .responses = R"(200: {
     clusterId: uuid | null
     engine: text
     self: int
     leaderId: int
     term: int
     voters: int "the number of voters"
     members: [RaftNode]})"}},
  {"GET",
   "/api/v1/raft/liveness",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_liveness>,
   {.id = "getLiveness",
    .summary = "Lists the nodes that the leader can reach",
    .responses = R"(200: {
     self: int
     leaderId: int
     members: [{nodeId: int, reachable: bool, heartbeatAgeMs: int | null}]})"}},
};

} // namespace

resource raft_nodes_resource() {
  return {raft_nodes_routes, raft_nodes_schemas};
}

// -- the peer query -----------------------------------------------------------

void serve_member_status(const node_services& services,
                         std::function<void(std::string)> respond) {
  view_groups(services, [services, respond = std::move(respond)](auto views) {
    member_status status;
    status.json =
      report_node(services, common_view(views), report_form::other_member);
    status.leads = led_by(services.node.self(), std::move(views));
    status.unreachable = services.node.unreachable_peers();
    respond(encode(status));
  });
}

std::string encode(const member_status& status) {
  std::ostringstream out;
  out << status.json << '\n';
  for (auto& view : status.leads) {
    out << "group " << view.group << ' ' << view.self << ' ' << view.last
        << '\n';
    for (auto& [id, follower] : view.followers)
      out << "follower " << id << ' ' << follower.match << ' ' << follower.heard
          << ' ' << follower.silent_us.value_or(-1) << '\n';
  }
  for (const auto id : status.unreachable)
    out << "unreachable " << id << '\n';
  return out.str();
}

member_status decode_member_status(std::string_view text) {
  member_status out;
  auto end = std::min(text.find('\n'), text.size());
  out.json = text.substr(0, end);
  if (out.json.size() < 3 || out.json.front() != '{' || out.json.back() != '}')
    out.json = R"({"reachable":true})";
  std::istringstream in{std::string{text.substr(end)}};
  for (std::string kind; in >> kind;) {
    if (kind == "group") {
      auto& view = out.leads.emplace_back();
      in >> view.group >> view.self >> view.last;
      view.leader = view.self;
    } else if (kind == "unreachable") {
      if (raft::node_id id = 0; in >> id)
        out.unreachable.insert(id);
    } else if (kind == "follower" && !out.leads.empty()) {
      raft::node_id id = 0;
      actors::follower_view follower;
      int64_t silent_us = -1;
      in >> id >> follower.match >> follower.heard >> silent_us;
      if (silent_us >= 0)
        follower.silent_us = silent_us;
      out.leads.back().followers[id] = follower;
    }
  }
  return out;
}

} // namespace queen::net
