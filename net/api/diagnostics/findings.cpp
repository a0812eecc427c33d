// GET /api/v1/needs: active problems, with explanations and suggested actions.

#include "actors/diagnostics/rules/rules.hpp"
#include "actors/domain/feature_levels.hpp"
#include "actors/node/node.hpp"
#include "config/json/json_writer.hpp"
#include "config/loopback.hpp"
#include "net/api/analytics/gather_history.hpp"
#include "net/api/analytics/gather_traffic.hpp"
#include "net/api/cluster/raft_nodes.hpp"
#include "net/api/groups/gather_holds.hpp"
#include "net/api/peer_queries.hpp"
#include "net/api/response_cache.hpp"
#include "net/api/route.hpp"
#include "net/metrics/node_metrics.hpp"

#include <boost/asio/ip/address.hpp>
#include <caf/event_based_actor.hpp>
#include <rapidjson/document.h>

#include <algorithm>
#include <set>

namespace queen::net {

namespace {

namespace diagnostics = actors::diagnostics;
using actors::raft_view;

// -- facts about nodes --------------------------------------------------------

const rapidjson::Value* json_member(const rapidjson::Value* value,
                                    const char* name) {
  if (!value || !value->IsObject())
    return nullptr;
  auto found = value->FindMember(name);
  return found == value->MemberEnd() ? nullptr : &found->value;
}

uint64_t json_number(const rapidjson::Value* value) {
  return value && value->IsUint64() ? value->GetUint64() : 0;
}

std::string json_text(const rapidjson::Value* value) {
  return value && value->IsString()
           ? std::string{value->GetString(), value->GetStringLength()}
           : std::string{};
}

/// 0 for null, which is how a report writes that time.
domain::time_us json_time(const rapidjson::Value* value) {
  return domain::parse_iso(json_text(value)).value_or(0);
}

void parse_maintenance(const rapidjson::Value& report,
                       diagnostics::node_facts& node) {
  if (auto backup = json_member(&report, "backup"))
    node.backup = {json_time(json_member(backup, "lastSuccessAt")),
                   json_time(json_member(backup, "dueAt")),
                   json_text(json_member(backup, "lastError"))};
  if (auto archive = json_member(&report, "archive"))
    node.archive = {
      static_cast<int64_t>(json_number(json_member(archive, "delaySeconds"))) *
        domain::second_us,
      json_time(json_member(archive, "lastGapAt")),
      json_text(json_member(archive, "lastError")),
      !json_member(archive, "restorable") ||
        json_member(archive, "restorable")->IsTrue(),
      static_cast<int64_t>(
        json_number(json_member(archive, "unprotectedSeconds"))) *
        domain::second_us};
  auto certificates = json_member(&report, "certificates");
  if (certificates && certificates->IsArray())
    for (auto& certificate : certificates->GetArray())
      node.certificates[json_text(json_member(&certificate, "setting"))] =
        json_time(json_member(&certificate, "expiresAt"));
}

diagnostics::node_facts parse_node_facts(raft::node_id id,
                                         const std::string& reported) {
  diagnostics::node_facts out;
  out.id = id;
  out.responded = true;
  rapidjson::Document json;
  json.Parse<rapidjson::kParseIterativeFlag>(reported.data(), reported.size());
  if (json.HasParseError())
    return out;
  auto disk = json_member(json_member(&json, "host"), "disk");
  out.disk_used_percent =
    static_cast<unsigned>(json_number(json_member(disk, "usedPct")));
  out.disk_high_percent =
    static_cast<unsigned>(json_number(json_member(disk, "highPct")));
  auto rejects = json_member(disk, "writesRefused");
  out.rejects_writes = rejects && rejects->IsTrue();
  parse_maintenance(json, out);
  return out;
}

diagnostics::node_facts local_node_facts(const node_services& services) {
  diagnostics::node_facts out;
  out.id = services.node.self();
  out.responded = true;
  auto& host = services.metrics.machine();
  out.disk_high_percent =
    static_cast<unsigned>(services.settings.disk_high_percent);
  if (host.disk_total_bytes != 0)
    out.disk_used_percent =
      static_cast<unsigned>(host.disk_used_bytes * 100 / host.disk_total_bytes);
  out.rejects_writes = services.node.status(0).storage_full.load();
  for (uint32_t g = 0; g < services.node.groups(); ++g)
    out.restarts += services.node.status(g).restarts.load();
  auto& maintenance = services.metrics.maintenance();
  if (auto backups = maintenance.backups(); backups.due != 0)
    out.backup = {backups.last_success, backups.due, backups.last_error};
  if (const auto archive = services.node.archive())
    out.archive = {archive->delay_us, archive->last_gap_at, archive->last_error,
                   archive->is_restorable, archive->unprotected_us};
  out.certificates = maintenance.certificates();
  const auto claimants = services.node.claimants();
  out.claimants.assign(claimants.begin(), claimants.end());
  return out;
}

diagnostics::raft_group_facts
raft_group_facts_of(const raft_view& own,
                    const std::vector<raft_view>& leaders) {
  diagnostics::raft_group_facts out;
  out.group = own.group;
  out.leader = own.leader;
  auto voters = raft::voters_of(own.members);
  out.voters.assign(voters.begin(), voters.end());
  for (auto& view : leaders)
    if (view.group == own.group)
      for (auto& [id, follower] : view.followers)
        if (!follower.heard && voters.contains(id))
          out.unreachable.push_back(id);
  return out;
}

void add_nodes(const node_services& services, const std::vector<raft_view>& own,
               const peer_replies& replies, diagnostics::facts& facts) {
  facts.nodes.push_back(local_node_facts(services));
  std::vector<raft_view> leaders;
  for (auto& view : own)
    if (view.leader == view.self)
      leaders.push_back(view);
  for (auto& [id, reply] : replies) {
    if (!reply) {
      facts.nodes.emplace_back().id = id;
      continue;
    }
    auto status = decode_member_status(*reply);
    facts.nodes.push_back(parse_node_facts(id, status.json));
    facts.nodes.back().unreachable.assign(status.unreachable.begin(),
                                          status.unreachable.end());
    for (auto& view : status.leads)
      leaders.push_back(std::move(view));
  }
  const auto stalled = services.node.stalled_nodes();
  const auto lagging = services.node.lagging_nodes();
  for (auto& node : facts.nodes) {
    node.disk_stalled = stalled.contains(node.id);
    node.lagging = lagging.contains(node.id);
  }
  for (auto& view : own)
    facts.raft_groups.push_back(raft_group_facts_of(view, leaders));
  for (auto& view : leaders)
    for (auto& node : facts.nodes)
      if (auto follower = view.followers.find(node.id);
          follower != view.followers.end())
        node.behind = std::max(
          node.behind, view.last - std::min(view.last, follower->second.match));
}

// -- the response -------------------------------------------------------------

void write_finding(json_writer& out, const diagnostics::finding& finding) {
  out.begin_object()
    .text("id", finding.id)
    .text("rule", finding.rule)
    .text("level", diagnostics::wire_name(finding.level))
    .time("since", finding.since)
    .text_or_null("queue", finding.queue)
    .text_or_null("group", finding.group)
    .text_or_null("partition", finding.partition);
  if (finding.node != 0)
    out.number("node", finding.node);
  else
    out.null("node");
  if (!finding.workflow.empty())
    out.text("workflow", finding.workflow);
  if (!finding.outbox.empty())
    out.text("outbox", finding.outbox);
  out.number("count", finding.count)
    .text("title", finding.title)
    .text("why", finding.explanation)
    .key("actions")
    .begin_array();
  for (auto& action : finding.actions) {
    out.begin_object()
      .text("text", action.text)
      .text("method", action.method)
      .text("path", action.path);
    if (!action.body.empty())
      out.raw("body", action.body);
    if (!action.command.empty()) {
      out.key("command").begin_array();
      for (auto& argument : action.command)
        out.text(argument);
      out.end_array();
    }
    if (!action.flag.empty())
      out.text("flag", action.flag);
    out.end_object();
  }
  out.end_array().end_object();
}

/// Drops the least severe findings, but keeps some of each rule, so that one
/// widespread problem does not hide the others.
void shorten(std::vector<diagnostics::finding>& findings) {
  constexpr size_t findings_max = 1000, kept_per_rule = 10;
  std::map<std::string, size_t> counts;
  for (const auto& finding : findings)
    ++counts[std::string{finding.rule}];
  for (auto i = findings.size(); i-- > 0 && findings.size() > findings_max;)
    if (auto& count = counts[std::string{findings[i].rule}];
        count > kept_per_rule) {
      --count;
      findings.erase(findings.begin() + static_cast<ptrdiff_t>(i));
    }
}

std::string render_findings(const diagnostics::facts& facts) {
  auto findings = diagnostics::evaluate(facts);
  const auto total = findings.size();
  shorten(findings);
  auto rules = diagnostics::rules();
  auto checks = std::count_if(rules.begin(), rules.end(), [&](auto& rule) {
    if (rule.applies_to_tenant)
      return rule.applies_to_tenant(facts);
    if (rule.applies)
      return std::any_of(facts.nodes.begin(), facts.nodes.end(), rule.applies);
    return !rule.cluster_wide || !facts.nodes.empty();
  });
  json_writer out{1024 + findings.size() * 512};
  out.begin_object()
    .time("checkedAt", facts.now)
    .number("checks", static_cast<uint64_t>(checks))
    .boolean("complete", facts.complete && !facts.is_leaderless() &&
                           findings.size() == total)
    .key("nodesMissing")
    .begin_array();
  for (auto& node : facts.nodes)
    if (!node.responded)
      out.number(node.id);
  out.end_array().number("total", total).key("needs").begin_array();
  for (auto& finding : findings)
    write_finding(out, finding);
  return out.end_array().end_object().take();
}

// -- facts from the metrics history -------------------------------------------

constexpr domain::time_us one_minute_us = 60'000'000;
constexpr int64_t recent_minutes = 5;
constexpr domain::time_us one_week_us = one_minute_us * 1440 * 7;

/// What the history of the last hour shows of a tenant's clients.
struct client_history {
  std::map<usage_key, diagnostics::activity> rows = {};
  std::set<std::string> fetched_queues = {};
  bool covers_period = false; // a node has counted for five minutes
  bool lacks_nodes = false;   // a node did not reply, or has just started
};

client_history client_history_of(const gathered_history& history) {
  client_history out;
  const auto first = history.window.end_minute() - recent_minutes - 1;
  const auto seconds =
    static_cast<double>(history.window.to - minute_to_time(first)) / 1e6;
  out.lacks_nodes = !history.missing.empty();
  for (auto& node : history.nodes) {
    int64_t known = 0;
    for (auto& bucket : node.periods)
      known += bucket.minutes;
    (known < recent_minutes ? out.lacks_nodes : out.covers_period) = true;
  }
  for (auto& [start_minute, rows] : history.buckets)
    for (auto& [key, row] : rows) {
      auto& activity = out.rows[key];
      if (row[metric::fetch_messages] > 0)
        out.fetched_queues.insert(key.queue);
      if (row[metric::pop_requests] > 0)
        activity.last_pop = minute_to_time(start_minute + 1);
      if (row[metric::ack_success] > 0)
        activity.last_ack = minute_to_time(start_minute + 1);
      if (start_minute < first)
        continue;
      activity.pops += row[metric::pop_requests];
      activity.acked += row[metric::ack_success];
      activity.failed += row[metric::ack_failed];
      activity.acked_per_s +=
        static_cast<double>(row[metric::ack_success]) / seconds;
      activity.pushed_per_s +=
        static_cast<double>(row[metric::push_messages]) / seconds;
    }
  return out;
}

/// Returns nothing if the history does not cover the period, or if there is
/// evidence that it lacks the group's acks.
std::optional<diagnostics::activity>
recent_activity(const client_history& history, const domain::uuid& tenant,
                const diagnostics::group_facts& group, domain::time_us now) {
  const auto row_of = [&](const std::string& queue, const std::string& name) {
    const auto found = history.rows.find({tenant, queue, name});
    return found == history.rows.end() ? diagnostics::activity{}
                                       : found->second;
  };
  auto out = row_of(group.queue, group.group);
  out.pushed_per_s = row_of(group.queue, {}).pushed_per_s; // counted per queue
  const auto merged = row_of({}, {});                      // see `keep_busiest`
  out.is_partial =
    history.lacks_nodes || merged.pops + merged.acked + merged.failed > 0;
  // Only the cursors of jobs record when the group has completed one.
  const bool lacks_acks =
    group.unordered ? group.completed_at != 0
                    : merged.acked > 0 &&
                        group.last_seen > now - recent_minutes * one_minute_us;
  if (!history.covers_period || (out.acked == 0 && lacks_acks))
    return std::nullopt;
  return out;
}

/// Whether the group has popped messages since `since`, or the history cannot
/// rule that out.
bool may_have_popped(const gathered_history& history, const usage_key& group,
                     domain::time_us since) {
  const usage_key merged{group.tenant, {}, {}};
  for (auto& [start_minute, rows] : history.buckets) {
    if (minute_to_time(start_minute + history.window.bucket_minutes) <= since)
      continue;
    for (auto* key : {&group, &merged})
      if (const auto row = rows.find(*key);
          row != rows.end() && row->second[metric::pop_messages] > 0)
        return true;
  }
  return !history.missing.empty();
}

/// Whether the history shows a pop of the group, empty ones included.
bool has_sent_pop(const gathered_history& history, const usage_key& group) {
  return std::ranges::any_of(history.buckets, [&](const auto& bucket) {
    const auto row = bucket.second.find(group);
    return row != bucket.second.end() && row->second[metric::pop_requests] > 0;
  });
}

/// When each consumer group's workers were last seen. Unlike the history, this
/// is known right after a node has started.
std::map<stage_id, domain::time_us> last_seen_of(const traffic_report& report) {
  std::map<stage_id, domain::time_us> out;
  for (auto& [id, stage] : report.stages)
    for (auto& [worker, traffic] : stage.workers)
      out[id] = std::max(out[id], traffic.last_seen);
  return out;
}

std::vector<diagnostics::older_workers>
older_workers_since(const traffic_report& report, domain::time_us since) {
  std::vector<diagnostics::older_workers> out;
  for (const auto& [id, stage] : report.stages) {
    diagnostics::older_workers found{id.queue, id.group, 0, {}};
    for (const auto& [worker, traffic] : stage.workers)
      if (traffic.older_sdk && traffic.last_seen > since && found.count++ == 0)
        found.example = worker.name.empty() ? worker.address : worker.name;
    if (found.count != 0)
      out.push_back(std::move(found));
  }
  return out;
}

/// Extrapolates the time until disk usage reaches `high_percent`.
std::optional<int64_t> time_until_full(const std::vector<period>& periods,
                                       unsigned high_percent) {
  constexpr int64_t min_span_minutes = 60;
  if (periods.size() < 2 ||
      periods.back().start_minute - periods.front().start_minute <
        min_span_minutes)
    return std::nullopt;
  auto used = [](const period& bucket) {
    return static_cast<double>(
      bucket.machine[node_gauge::disk_used_bytes].last);
  };
  auto total = periods.back().machine[node_gauge::disk_total_bytes].last;
  auto grown = used(periods.back()) - used(periods.front());
  auto free_bytes =
    static_cast<double>(total) * high_percent / 100 - used(periods.back());
  if (grown <= 0 || total == 0)
    return std::nullopt;
  auto minutes = static_cast<double>(periods.back().start_minute -
                                     periods.front().start_minute) *
                 free_bytes / grown;
  constexpr double minutes_max = 1e6; // about two years
  return static_cast<int64_t>(std::clamp(minutes, 0.0, minutes_max)) *
         one_minute_us;
}

// -- gathering ----------------------------------------------------------------

/// Runs up to four queries to the nodes in parallel, then reads the rows.
struct fact_gathering {
  const node_services& services; // the shared ones, which outlive any request
  domain::uuid tenant;
  response_cache::fill_callback respond;
  diagnostics::facts facts;
  client_history clients;
  gathered_history machines;
  std::map<stage_id, domain::time_us> last_seen = {};
  size_t outstanding = 0;

  void part_done() {
    if (--outstanding > 0)
      return;
    // Both lists hold this node first, then the nodes that replied, by id.
    size_t next = 0;
    for (auto& node : facts.nodes)
      if (node.responded && next < machines.nodes.size())
        node.full_in_us = time_until_full(machines.nodes[next++].periods,
                                          node.disk_high_percent);
    evaluate(*this);
  }
  static void evaluate(const fact_gathering& gathering);
};

/// Asks the leader about the late groups that have a flow policy, then
/// responds.
void respond_with_limits(const node_services& services,
                         const domain::uuid& tenant, diagnostics::facts facts,
                         int64_t worked_us,
                         response_cache::fill_callback respond) {
  std::vector<policy_owner> owners;
  for (auto& group : facts.groups)
    if (group.has_flow_policy && group.late > 0)
      owners.push_back({group.queue, group.group});
  auto on_holds = [facts = std::move(facts), wanted = owners.size(), worked_us,
                   respond =
                     std::move(respond)](const gathered_holds& holds) mutable {
    facts.complete = facts.complete && holds.size() == wanted;
    for (auto& group : facts.groups)
      if (auto view = holds.find({group.queue, group.group});
          view != holds.end()) {
        group.limit =
          diagnostics::limit_reached(view->second, group, facts.now);
        if (diagnostics::omits_waiting_keys(view->second))
          facts.complete = false;
      }
    respond({200, render_findings(facts), {}}, worked_us);
  };
  gather_holds(services, tenant, std::move(owners), std::move(on_holds));
}

/// Reads a week of history if a group has a backlog of that age, or to find
/// default groups. Then continues with `respond_with_limits`.
void respond_with_week(const node_services& services,
                       const domain::uuid& tenant, diagnostics::facts facts,
                       int64_t worked_us,
                       response_cache::fill_callback respond) {
  const auto since = facts.now - one_week_us;
  if (facts.possible_default_groups.empty() &&
      std::ranges::none_of(facts.groups, [&](const auto& group) {
        return !group.paused && group.oldest <= since &&
               !group.was_active_since(since);
      }))
    return respond_with_limits(services, tenant, std::move(facts), worked_us,
                               std::move(respond));
  auto on_history = [&services, tenant, since, facts = std::move(facts),
                     worked_us,
                     respond](const gathered_history& history) mutable {
    diagnostics::confirm_default_groups(facts, [&](const auto& group) {
      return has_sent_pop(history, {tenant, group.queue, group.group});
    });
    for (auto& group : facts.groups)
      group.may_have_popped_this_week =
        group.oldest <= since &&
        may_have_popped(history, {tenant, group.queue, group.group}, since);
    services.read(
      [&services, tenant, facts = std::move(facts), worked_us, respond] {
        respond_with_limits(services, tenant, facts, worked_us, respond);
      });
  };
  services.post([&services, tenant, on_history = std::move(on_history)] {
    history_request clients;
    clients.groups = true;
    clients.tenant = tenant;
    const auto wall = services.env.wall_us();
    gather_history(services, {wall - one_week_us, wall, 360}, clients,
                   on_history);
  });
}

void fact_gathering::evaluate(const fact_gathering& gathering) {
  auto& store = gathering.services.node.store(gathering.facts.own_group);
  auto read = [&services = gathering.services, &store,
               tenant = gathering.tenant, facts = gathering.facts,
               clients = gathering.clients, last_seen = gathering.last_seen,
               respond = gathering.respond]() mutable {
    auto started_us = services.env.steady_us();
    try {
      diagnostics::read_facts(store, tenant, {}, facts);
    } catch (const persistence::read_failure& failure) {
      return respond(render_error({errc::internal, failure.what()}), 0);
    }
    for (auto& group : facts.groups) {
      group.last_seen = last_seen[{group.queue, group.group}];
      group.recent = recent_activity(clients, tenant, group, facts.now);
      // Its workers are active, but whether they ack is unknown.
      if (clients.covers_period && !group.recent && !group.unordered &&
          group.late > 0)
        facts.complete = false;
    }
    // A queue that clients read by offset needs no consumer group.
    std::erase_if(facts.possible_default_groups, [&](const auto& group) {
      return clients.fetched_queues.contains(group.queue);
    });
    for (auto& group : facts.possible_default_groups) {
      group.last_seen = last_seen[{group.queue, group.group}];
      group.recent = recent_activity(clients, tenant, group, facts.now);
    }
    for (auto* queues : {&facts.unread, &facts.unread_expiring})
      for (auto& queue : *queues)
        queue.fetched = clients.fetched_queues.contains(queue.queue);
    respond_with_week(services, tenant, std::move(facts),
                      services.env.steady_us() - started_us, respond);
  };
  gathering.services.read(std::move(read));
}

void gather_findings(const node_services& services, const domain::uuid& tenant,
                     const response_cache::fill_callback& respond) {
  auto gathering = std::make_shared<fact_gathering>(
    fact_gathering{services, tenant, respond, {}, {}, {}});
  auto& facts = gathering->facts;
  facts.own_group = services.group_of(tenant);
  auto ahead = services.node.status(facts.own_group).clock_ahead.load();
  facts.now =
    ahead != 0 ? services.env.broker_us() + ahead : services.env.wall_us();
  auto wall = services.env.wall_us();
  // Other tenants learn only whether their own Raft group has a leader.
  bool cluster = tenant == domain::default_tenant();
  gathering->outstanding = cluster ? 4 : 3;
  gather_traffic(services, tenant, [gathering](const gathered_traffic& seen) {
    auto& known = gathering->facts;
    gathering->last_seen = last_seen_of(seen.report);
    if (gathering->services.node.status(known.own_group).level >=
        feature::current_sdks_only)
      known.refused_workers =
        older_workers_since(seen.report, known.now - one_minute_us);
    gathering->part_done();
  });
  history_request clients;
  clients.groups = true;
  clients.tenant = tenant;
  gather_history(services, {wall - 60 * one_minute_us, wall, 1}, clients,
                 [gathering](const gathered_history& reported) {
                   gathering->clients = client_history_of(reported);
                   gathering->part_done();
                 });
  if (!cluster)
    return view_group(
      services, facts.own_group, [gathering](const raft_view& own) {
        gathering->facts.raft_groups = {raft_group_facts_of(own, {})};
        gathering->part_done();
      });
  facts.unauthenticated =
    !services.settings.requires_tokens() &&
    !config::is_loopback_host(services.settings.bind_address);
  facts.level = services.node.level();
  facts.clock_is_manual = services.env.manual() != nullptr;
  history_request machines;
  machines.machine = true;
  machines.tenant = tenant;
  gather_history(services, {wall - 360 * one_minute_us, wall, 5}, machines,
                 [gathering](const gathered_history& reported) {
                   gathering->machines = reported;
                   gathering->part_done();
                 });
  view_groups(services, [gathering](const std::vector<raft_view>& own) {
    std::vector<raft::node_id> others;
    for (auto& [id, member] : own.at(0).members)
      if (id != own[0].self)
        others.push_back(id);
    query_peers(gathering->services, others, std::string{member_status_query},
                [gathering, own](const peer_replies& replies) {
                  add_nodes(gathering->services, own, replies,
                            gathering->facts);
                  gathering->part_done();
                });
  });
}

node_task list_findings(const request_context& request) {
  return [tenant = request.tenant](const node_services& services,
                                   const response_callback& respond) {
    services.needs->get(tenant, services.env, respond, [&](const auto& fill) {
      gather_findings(services.shared(), tenant,
                      response_cache::on_io_thread(services, fill));
    });
  };
}

constexpr std::string_view findings_schemas = R"(
Need = {
  id: text "stable while the cause persists"
  rule: text
  level: 'now' | 'today' | 'know' "the severity: critical, warning or
    informational, respectively"
  since: time | null "when the problem began"
  queue: text | null
  group: text | null
  partition: text | null
  node: int | null
  workflow?: text
  outbox?: text
  count: int "the number of messages, or of whatever the rule counts"
  title: text
  why: text
  actions: [{
    text: text, method: text, path: text, body?: any
    command?: [text] "the arguments of the equivalent queenctl command"
    flag?: text "a flag of that command"}]
}
)";

constexpr route findings_routes[] = {
  {"GET",
   "/api/v1/needs",
   access_level::read_only,
   scope_rule::denied,
   handler<&list_findings>,
   {.id = "listNeeds",
    .summary = "Lists active alerts, most severe first",
    .responses = R"(200: {
     checkedAt: time
     checks: int
     complete: bool "false if a scan limit was reached, or there is no leader"
     nodesMissing: [int]
     total: int "the number of alerts"
     needs: [Need]})"}},
};

} // namespace

resource findings_resource() {
  return {findings_routes, findings_schemas};
}

} // namespace queen::net
