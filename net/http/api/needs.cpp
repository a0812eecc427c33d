#include "net/http/api/needs.hpp"

#include "config/loopback.hpp"
#include "net/http/api/answer_board.hpp"
#include "net/http/api/ask_nodes.hpp"
#include "net/http/api/gather_history.hpp"
#include "net/http/api/raft_nodes.hpp"
#include "net/http/json/json_writer.hpp"
#include "net/http/metrics/numbers.hpp"

#include <boost/asio/ip/address.hpp>
#include <caf/event_based_actor.hpp>
#include <rapidjson/document.h>

#include <algorithm>

namespace queen::net {

namespace {

namespace needs = actors::needs;
using actors::raft_view;

// -- what the nodes say -------------------------------------------------------

const rapidjson::Value* member(const rapidjson::Value* of, const char* name) {
  if (!of || !of->IsObject())
    return nullptr;
  auto found = of->FindMember(name);
  return found == of->MemberEnd() ? nullptr : &found->value;
}

uint64_t number(const rapidjson::Value* of) {
  return of && of->IsUint64() ? of->GetUint64() : 0;
}

needs::node_facts read_node(raft::node_id id, const std::string& told) {
  needs::node_facts out;
  out.id = id;
  out.answered = true;
  rapidjson::Document json;
  json.Parse<rapidjson::kParseIterativeFlag>(told.data(), told.size());
  if (json.HasParseError())
    return out;
  auto disk = member(member(&json, "host"), "disk");
  out.disk_used_percent =
    static_cast<unsigned>(number(member(disk, "usedPct")));
  out.disk_high_percent =
    static_cast<unsigned>(number(member(disk, "highPct")));
  auto refuses = member(disk, "writesRefused");
  out.refuses_writes = refuses && refuses->IsTrue();
  return out;
}

needs::node_facts this_node(const node_services& of) {
  needs::node_facts out;
  out.id = of.node.self();
  out.answered = true;
  auto& m = of.numbers.machine();
  out.disk_high_percent = static_cast<unsigned>(of.settings.disk_high_percent);
  if (m.disk_total_bytes != 0)
    out.disk_used_percent =
      static_cast<unsigned>(m.disk_used_bytes * 100 / m.disk_total_bytes);
  out.refuses_writes = of.node.status(0).storage_full.load();
  for (uint32_t g = 0; g < of.node.groups(); ++g)
    out.restarts += of.node.status(g).restarts.load();
  return out;
}

needs::raft_group_facts read_group(const raft_view& own,
                                   const std::vector<raft_view>& leaders) {
  needs::raft_group_facts out;
  out.group = own.group;
  out.leader = own.leader;
  auto voters = raft::voters_of(own.members);
  out.voters.assign(voters.begin(), voters.end());
  for (auto& view : leaders)
    if (view.group == own.group)
      for (auto& [id, f] : view.followers)
        if (!f.heard && voters.contains(id))
          out.gone.push_back(id);
  return out;
}

void add_nodes(const node_services& of, const std::vector<raft_view>& own,
               const node_answers& answers, needs::facts& into) {
  into.nodes.push_back(this_node(of));
  std::vector<raft_view> leaders;
  for (auto& view : own)
    if (view.leader == view.self)
      leaders.push_back(view);
  for (auto& [id, answer] : answers) {
    if (!answer) {
      into.nodes.emplace_back().id = id;
      continue;
    }
    auto word = decode_member_word(*answer);
    into.nodes.push_back(read_node(id, word.json));
    for (auto& view : word.leads)
      leaders.push_back(std::move(view));
  }
  for (auto& view : own)
    into.raft_groups.push_back(read_group(view, leaders));
  for (auto& view : leaders)
    for (auto& node : into.nodes)
      if (auto f = view.followers.find(node.id); f != view.followers.end())
        node.behind = std::max(
          node.behind, view.last - std::min(view.last, f->second.match));
}

// -- the answer ---------------------------------------------------------------

void write_need(json_writer& out, const needs::need& one) {
  out.begin_object()
    .text("id", one.id)
    .text("rule", one.rule)
    .text("level", needs::word_of(one.level))
    .time("since", one.since)
    .text_or_null("queue", one.queue)
    .text_or_null("group", one.group)
    .text_or_null("partition", one.partition);
  if (one.node != 0)
    out.number("node", one.node);
  else
    out.null("node");
  out.number("count", one.count)
    .text("title", one.title)
    .text("why", one.why)
    .key("actions")
    .begin_array();
  for (auto& action : one.actions) {
    out.begin_object()
      .text("text", action.text)
      .text("method", action.method)
      .text("path", action.path);
    if (!action.body.empty())
      out.raw("body", action.body);
    out.end_object();
  }
  out.end_array().end_object();
}

std::string write_needs(const needs::facts& of) {
  // More than a person reads; the worst ones stand first.
  constexpr size_t needs_max = 1000;
  auto all = needs::judge(of);
  auto rules = needs::rules();
  auto checks = std::count_if(rules.begin(), rules.end(), [&](auto& rule) {
    return !rule.of_cluster || !of.nodes.empty();
  });
  json_writer out{1024 + all.size() * 512};
  out.begin_object()
    .time("checkedAt", of.now)
    .number("checks", static_cast<uint64_t>(checks))
    .boolean("complete", of.complete)
    .key("nodesMissing")
    .begin_array();
  for (auto& node : of.nodes)
    if (!node.answered)
      out.number(node.id);
  out.end_array().number("total", all.size()).key("needs").begin_array();
  all.resize(std::min(all.size(), needs_max));
  for (auto& one : all)
    write_need(out, one);
  return out.end_array().end_object().take();
}

// -- what the history says ----------------------------------------------------

constexpr domain::time_us minute_us = 60'000'000;
constexpr int64_t lately_minutes = 5;

using activities = std::map<usage_key, needs::activity>;

/// What clients did lately, by group. None where a part of that time is not
/// known: a node does not answer, or has just started.
std::optional<activities> read_lately(const gathered_history& of) {
  activities out;
  const auto first = of.window.end_minute() - lately_minutes - 1;
  const auto seconds = static_cast<double>(of.window.to - time_of(first)) / 1e6;
  for (auto& node : of.nodes) {
    int64_t known = 0;
    for (auto& one : node.periods)
      known += one.minutes;
    if (known < lately_minutes)
      return std::nullopt;
  }
  if (!of.missing.empty())
    return std::nullopt;
  for (auto& [begins, rows] : of.buckets)
    for (auto& [where, row] : rows) {
      auto& is = out[where];
      if (row[use::pop_requests] > 0)
        is.last_pop = time_of(begins + 1);
      if (row[use::ack_success] > 0)
        is.last_ack = time_of(begins + 1);
      if (begins < first)
        continue;
      is.pops += row[use::pop_requests];
      is.acked += row[use::ack_success];
      is.failed += row[use::ack_failed];
      is.acked_per_s += static_cast<double>(row[use::ack_success]) / seconds;
      is.pushed_per_s += static_cast<double>(row[use::push_messages]) / seconds;
    }
  return out;
}

/// When a disk is full at its pace; `high_percent` counts as full.
std::optional<int64_t> full_in(const std::vector<period>& of,
                               unsigned high_percent) {
  constexpr int64_t least_minutes = 60;
  if (of.size() < 2 || of.back().begins - of.front().begins < least_minutes)
    return std::nullopt;
  auto used = [](const period& at) {
    return static_cast<double>(at.machine[reading::disk_used_bytes].last);
  };
  auto total = of.back().machine[reading::disk_total_bytes].last;
  auto grown = used(of.back()) - used(of.front());
  auto room = static_cast<double>(total) * high_percent / 100 - used(of.back());
  if (grown <= 0 || total == 0)
    return std::nullopt;
  auto minutes =
    static_cast<double>(of.back().begins - of.front().begins) * room / grown;
  constexpr double most = 1e6; // two years are as good as never
  return static_cast<int64_t>(std::clamp(minutes, 0.0, most)) * minute_us;
}

// -- all of it ----------------------------------------------------------------

/// Three questions to the nodes at once; the rows last.
struct gathering_facts {
  node_services of;
  domain::uuid tenant;
  answer_board::made_port answer;
  needs::facts known;
  std::optional<activities> lately;
  gathered_history machines;
  size_t missing = 0;

  void one_more() {
    if (--missing > 0)
      return;
    // Those that answered, in the order of their ids, behind this node.
    size_t next = 0;
    for (auto& node : known.nodes)
      if (node.answered && next < machines.nodes.size())
        node.full_in_us =
          full_in(machines.nodes[next++].periods, node.disk_high_percent);
    judge_rows(*this);
  }
  static void judge_rows(const gathering_facts& all);
};

void gathering_facts::judge_rows(const gathering_facts& all) {
  auto& rows = all.of.node.store(all.known.own_group);
  auto read = [&env = all.of.env, &rows, tenant = all.tenant, known = all.known,
               lately = all.lately, answer = all.answer]() mutable {
    auto begun = env.steady_us();
    try {
      needs::read_rows(rows, tenant, {}, known);
    } catch (const persistence::read_failure& failure) {
      return answer(render_error({errc::internal, failure.what()}), 0);
    }
    for (auto& group : known.groups)
      if (lately) { // who is not there did nothing
        group.lately = (*lately)[{tenant, group.queue, group.group}];
        // Pushes are the queue's.
        group.lately->pushed_per_s =
          (*lately)[{tenant, group.queue, {}}].pushed_per_s;
      }
    auto list = write_needs(known);
    answer({200, std::move(list), {}}, env.steady_us() - begun);
  };
  all.of.read(std::move(read));
}

void gather(const node_services& of, const domain::uuid& tenant,
            const answer_board::made_port& answer) {
  auto all = std::make_shared<gathering_facts>(
    gathering_facts{of, tenant, answer, {}, {}, {}});
  auto& known = all->known;
  known.own_group = of.group_of(tenant);
  auto ahead = of.node.status(known.own_group).clock_ahead.load();
  known.now = ahead != 0 ? of.env.broker_us() + ahead : of.env.wall_us();
  auto wall = of.env.wall_us();
  // The cluster is the default tenant's.
  bool cluster = tenant == domain::default_tenant();
  all->missing = cluster ? 3 : 1;
  history_request clients;
  clients.groups = true;
  clients.tenant = tenant;
  gather_history(of, {wall - 60 * minute_us, wall, 1}, clients,
                 [all](const gathered_history& told) {
                   all->lately = read_lately(told);
                   all->one_more();
                 });
  if (!cluster)
    return;
  known.open_to_all = !of.settings.jwt_enabled &&
                      !config::is_loopback_host(of.settings.bind_address);
  known.clock_by_hand = of.env.moved() != nullptr;
  history_request machines;
  machines.machine = true;
  machines.tenant = tenant;
  gather_history(of, {wall - 360 * minute_us, wall, 5}, machines,
                 [all](const gathered_history& told) {
                   all->machines = told;
                   all->one_more();
                 });
  view_groups(of, [all](const std::vector<raft_view>& own) {
    std::vector<raft::node_id> others;
    for (auto& [id, member] : own.at(0).members)
      if (id != own[0].self)
        others.push_back(id);
    ask_nodes(all->of, others, std::string{member_question},
              [all, own](const node_answers& answers) {
                add_nodes(all->of, own, answers, all->known);
                all->one_more();
              });
  });
}

} // namespace

node_call show_needs(const http_call& call) {
  return
    [tenant = call.tenant](const node_services& of, const answer_port& answer) {
      of.needs->ask(tenant, of.env, answer, [&](const auto& put) {
        gather(of.shared(), tenant,
               [post = of.post, put](auto& made, auto worked_us) {
                 post([put, status = made.status, body = made.body, worked_us] {
                   put({status, body, {}}, worked_us);
                 });
               });
      });
    };
}

} // namespace queen::net
