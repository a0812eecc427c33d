// Routes that read and change cluster membership. Every change is applied to
// all Raft groups.

#include "actors/node/node.hpp"
#include "actors/replication/raft/members_plan.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/cluster/raft_nodes.hpp"
#include "net/api/diagnostics/events.hpp"
#include "net/api/fields.hpp"
#include "net/api/peer_queries.hpp"
#include "net/api/route.hpp"

#include <algorithm>
#include <charconv>

namespace queen::net {

namespace {

using domain::change_members;
using domain::members_change;

constexpr int64_t node_id_max = 65535; // as for QUEEN_RAFT_NODE_ID

bool is_address(const std::string& text) {
  auto colon = text.rfind(':');
  unsigned port = 0;
  if (colon == std::string::npos || colon == 0)
    return false;
  auto end = text.data() + text.size();
  auto parsed_number = std::from_chars(text.data() + colon + 1, end, port);
  return parsed_number.ec == std::errc{} && parsed_number.ptr == end &&
         port > 0 && port < 65536;
}

change_members membership_command(const request_context& request,
                                  members_change kind) {
  change_members out;
  out.tenant = request.tenant;
  out.kind = kind;
  return out;
}

/// Parses a body that has an array of node ids under `name`.
parsed<change_members> parse_ids(const request_context& request,
                                 members_change kind, std::string_view name) {
  auto body = TRY(read_body(request));
  auto out = membership_command(request, kind);
  auto list = body.find(name);
  bool valid = list && list->is(json_kind::array) &&
               list->each([&](const json_value& element) {
                 auto id = element.integer();
                 if (id && *id > 0)
                   out.ids.push_back(static_cast<uint64_t>(*id));
                 return id && *id > 0;
               });
  if (!valid)
    return error_response(errc::bad_request,
                          std::string{name} + " must be an array of node ids");
  return out;
}

change_members parse_members(const request_context& request) {
  return membership_command(request, members_change::none);
}

parsed<change_members> parse_add_learner(const request_context& request) {
  auto body = TRY(read_body(request));
  fields in{body, {}};
  auto out = membership_command(request, members_change::add_learner);
  out.ids = {static_cast<uint64_t>(in.required_integer("id", 1, node_id_max))};
  out.raft = in.required_text("raft");
  out.http = in.required_text("http");
  if (!in.failed() && !is_address(out.raft))
    in.fail("raft", "must be host:port");
  if (!in.failed() && !is_address(out.http))
    in.fail("http", "must be host:port");
  if (in.failed())
    return error_response(errc::bad_request, in.first_problem().message);
  return out;
}

parsed<change_members> parse_promote(const request_context& request) {
  return parse_ids(request, members_change::promote, "ids");
}

parsed<change_members> parse_set_voters(const request_context& request) {
  return parse_ids(request, members_change::set_voters, "voters");
}

parsed<change_members> parse_remove_member(const request_context& request) {
  auto out = membership_command(request, members_change::remove);
  uint64_t id = 0;
  auto& text = request.path.at(0);
  auto end = text.data() + text.size();
  auto parsed_number = std::from_chars(text.data(), end, id);
  if (parsed_number.ec != std::errc{} || parsed_number.ptr != end || id == 0)
    return error_response(errc::bad_request,
                          "the path must end with a node id");
  out.ids = {id};
  return out;
}

// Membership responses start with an `ok` member.
http_response with_ok_false(http_response response) {
  response.body.replace(0, 1, R"({"ok":false,)");
  return response;
}

http_response render_membership_error(const error& failure) {
  return with_ok_false(render_error(failure));
}

// -- responses ----------------------------------------------------------------

/// The leaders' reply, with the Raft views needed to render it.
struct membership_facts {
  domain::members_reply reply;
  std::vector<actors::raft_view> own;     // this node's, by Raft group
  std::vector<actors::raft_view> leaders; // of the leaders that replied
};

/// A member's worst figures across all Raft groups.
struct member_health {
  uint64_t lag = 0;
  bool live = true;
  std::optional<int64_t> silent_us;
};

member_health health_of(uint64_t id, const membership_facts& facts) {
  member_health out;
  for (auto& group : facts.reply.groups)
    for (auto& member : group.members)
      if (member.id == id) {
        out.lag = std::max(out.lag, member.behind);
        out.live = out.live && member.recently_active;
      }
  for (auto& leader : facts.leaders)
    if (auto follower = leader.followers.find(id);
        follower != leader.followers.end() && follower->second.silent_us)
      out.silent_us =
        std::max(out.silent_us.value_or(0), *follower->second.silent_us);
  return out;
}

void write_group_members(json_writer& out, const domain::group_members& group) {
  out.begin_object()
    .number("group", group.group)
    .number("leader", group.leader)
    .number("term", group.term)
    .key("members")
    .begin_array();
  for (auto& member : group.members)
    out.begin_object()
      .number("id", member.id)
      .boolean("voter", member.voter)
      .text("raft", member.raft)
      .text("http", member.http)
      .boolean("heard", member.recently_active)
      .number("match", member.match)
      .number("behind", member.behind)
      .end_object();
  out.end_array().end_object();
}

void write_ids(json_writer& out, std::string_view name,
               const domain::group_members& group, bool voters) {
  out.key(name).begin_array();
  for (auto& member : group.members)
    if (member.voter == voters)
      out.number(member.id);
  out.end_array();
}

void write_member(json_writer& out, const domain::member_view& member,
                  bool leads, const member_health& health) {
  out.begin_object()
    .number("nodeId", member.id)
    .boolean("voter", member.voter)
    .text("raft", member.raft)
    .text("http", member.http)
    .number("matched", member.match)
    .number("lag", health.lag);
  if (leads || !health.silent_us)
    out.null("lastAckMs");
  else
    out.number("lastAckMs", static_cast<uint64_t>(*health.silent_us / 1000));
  out.boolean("live", health.live).end_object();
}

/// Raft group 0, in which a member is a voter only if it votes in every group.
domain::group_members common_members(const domain::members_reply& reply) {
  auto out = reply.groups.at(0);
  for (auto& member : out.members)
    for (const auto& group : reply.groups)
      if (std::none_of(group.members.begin(), group.members.end(),
                       [&](const auto& other) {
                         return other.id == member.id && other.voter;
                       }))
        member.voter = false;
  return out;
}

void write_membership(json_writer& out, const membership_facts& facts) {
  auto& view = facts.own.at(0);
  const auto group = common_members(facts.reply);
  const bool is_changing =
    std::any_of(facts.own.begin(), facts.own.end(),
                [](const auto& own) { return own.changes_members; });
  bool leads = view.leader == view.self;
  auto age_us = leads ? 0 : view.quorum_silent_us;
  out.begin_object()
    .number("nodeId", view.self)
    .text("source", leads ? "leader" : "follower")
    .number("viewAgeMs", static_cast<uint64_t>(age_us / 1000))
    .number("leader", group.leader)
    .number("term", group.term);
  write_ids(out, "voters", group, true);
  write_ids(out, "learners", group, false);
  // Voters change one at a time, so there is never a joint configuration.
  out.key("joint").begin_array().begin_array();
  for (auto& member : group.members)
    if (member.voter)
      out.number(member.id);
  out.end_array()
    .end_array()
    .boolean("changeInFlight", is_changing)
    .number("lastLogIndex", view.last)
    .number("committedIndex", view.committed)
    .number("promoteMaxLag", actors::promote_lag_max)
    .key("members")
    .begin_array();
  for (auto& member : group.members)
    write_member(out, member, member.id == group.leader,
                 health_of(member.id, facts));
  out.end_array().end_object();
}

/// Returns the other nodes that lead at least one Raft group.
std::vector<raft::node_id> other_leaders(const membership_facts& facts) {
  std::vector<raft::node_id> out;
  for (auto& view : facts.own)
    if (view.leader != 0 && view.leader != view.self &&
        !std::ranges::contains(out, view.leader))
      out.push_back(view.leader);
  return out;
}

http_response render_members(const membership_facts& facts) {
  json_writer out{2048};
  out.begin_object().boolean("ok", true).key("groups").begin_array();
  for (auto& group : facts.reply.groups)
    write_group_members(out, group);
  out.end_array().key("membership");
  write_membership(out, facts);
  return {200, out.end_object().take(), {}};
}

void respond_with_members(const node_services& services,
                          const domain::members_reply& reply,
                          const response_callback& respond) {
  view_groups(services, [services, reply, respond](auto views) {
    membership_facts facts{reply, std::move(views), {}};
    for (auto& view : facts.own)
      if (view.leader == view.self)
        facts.leaders.push_back(view);
    auto others = other_leaders(facts);
    query_peers(
      services, others, std::string{member_status_query},
      [respond, facts = std::move(facts)](const auto& replies) mutable {
        for (auto& [id, reported] : replies)
          if (reported)
            for (auto& view : decode_member_status(*reported).leads)
              facts.leaders.push_back(view);
        respond(render_members(facts));
      });
  });
}

/// Applies the change, if any, and responds with the members and their
/// progress. `?timeoutMs=` bounds the wait.
parsed<node_task> change_membership(const request_context& request,
                                    parsed<change_members> change) {
  query_reader in{request.query};
  auto wait = in.integer("timeoutMs", 1, 600'000, "milliseconds");
  TRY(in.status());
  if (auto failure = std::get_if<error>(&change))
    return render_error(*failure);
  if (auto rejection = std::get_if<http_response>(&change))
    return with_ok_false(std::move(*rejection));
  auto command = std::make_shared<const domain::command>(
    std::get<change_members>(std::move(change)));
  std::chrono::milliseconds timeout{wait.value_or(30'000)};
  auto principal =
    request.principal ? request.principal->subject : std::string{};
  return node_task{
    [=](const node_services& services, const response_callback& respond) {
      services.submit(
        command, timeout,
        [services, respond, command, principal](const domain::reply& reply) {
          if (auto failure = std::get_if<error>(&reply))
            return respond(render_membership_error(*failure));
          record_membership_change(services, std::get<change_members>(*command),
                                   principal);
          respond_with_members(services, std::get<domain::members_reply>(reply),
                               respond);
        });
    }};
}

template <auto Parse>
parsed<node_task> membership(const request_context& request) {
  return change_membership(request, Parse(request));
}

constexpr std::string_view membership_schemas = R"(
Members = {
  ok?: bool
  groups: [{
    group: int "the Raft group's id"
    leader: int
    term: int
    members: [{
      id: int "the node's id"
      voter: bool
      raft: text
      http: text
      heard: bool
      match: int
      behind: int "log entries that the member lacks"
    }]
  }]
  membership?: {
    nodeId: int
    source: text
    viewAgeMs: int
    leader: int
    term: int
    voters: [int]
    learners: [int]
    joint: [[int]]
    changeInFlight: bool
    lastLogIndex: int
    committedIndex: int
    promoteMaxLag: int
    members: [{
      nodeId: int
      voter: bool
      raft: text
      http: text
      matched: int
      lag: int "log entries behind the leader"
      lastAckMs: int | null
      live: bool
    }]
  }
}
MembersError = {ok?: bool, error: text, code?: text}
)";

constexpr std::string_view membership_query = "{timeoutMs?: int}";

constexpr route membership_routes[] = {
  {"GET",
   "/api/v1/system/raft/membership",
   access_level::cluster,
   scope_rule::denied,
   handler<&membership<&parse_members>, nullptr, &render_membership_error>,
   {.id = "getMembers",
    .summary = "Lists the cluster's members",
    .query = membership_query,
    .responses = "200: Members",
    .error_body = "MembersError"}},
  {"POST",
   "/api/v1/system/raft/membership/learners",
   access_level::cluster,
   scope_rule::denied,
   handler<&membership<&parse_add_learner>, nullptr, &render_membership_error>,
   {.id = "addLearner",
    .summary = "Adds a learner, which replicates the log but does not vote",
    .query = membership_query,
    .body = R"({
         id: 1..65535 "the node's id", raft: text "host:port for peers",
         http: text "host:port for clients"})",
    .responses = "200: Members",
    .error_body = "MembersError"}},
  {"POST",
   "/api/v1/system/raft/membership/promote",
   access_level::cluster,
   scope_rule::denied,
   handler<&membership<&parse_promote>, nullptr, &render_membership_error>,
   {.id = "promoteLearners",
    .summary = "Promotes learners that have caught up to voters",
    .query = membership_query,
    .body = "{ids: [int]}",
    .responses = "200: Members",
    .error_body = "MembersError"}},
  {"PUT",
   "/api/v1/system/raft/membership/voters",
   access_level::cluster,
   scope_rule::denied,
   handler<&membership<&parse_set_voters>, nullptr, &render_membership_error>,
   {.id = "setVoters",
    .summary = "Sets the voters; all other members become learners",
    .query = membership_query,
    .body = "{voters: [int]}",
    .responses = "200: Members",
    .error_body = "MembersError"}},
  {"DELETE",
   "/api/v1/system/raft/membership/members/:id",
   access_level::cluster,
   scope_rule::denied,
   handler<&membership<&parse_remove_member>, nullptr,
           &render_membership_error>,
   {.id = "removeMember",
    .summary = "Removes a node",
    .query = membership_query,
    .responses = "200: Members",
    .error_body = "MembersError"}},
};

} // namespace

resource membership_resource() {
  return {membership_routes, membership_schemas};
}

} // namespace queen::net
