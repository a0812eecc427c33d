// Routes that inspect this node's live actors and Raft groups.

#include "actors/diagnostics/inspection/actor_list.hpp"
#include "actors/diagnostics/inspection/actor_lookup.hpp"
#include "actors/diagnostics/inspection/raft_groups.hpp"
#include "actors/node/node.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/abort_reasons.hpp"
#include "net/api/fields.hpp"
#include "net/api/route.hpp"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace queen::net {

namespace {

using actors::inspection_fields;

constexpr int64_t actor_page_max = 1000;
constexpr int64_t actor_page_default = 100;

// Writes the value of an inspection field.
struct value_writer {
  json_writer& out;

  void operator()(std::monostate) const { out.null(); }
  void operator()(bool value) const { out.boolean(value); }
  void operator()(uint64_t value) const { out.number(value); }
  void operator()(inspection_fields::timestamp value) const {
    out.time(value.at);
  }
  void operator()(const std::string& value) const { out.text(value); }
  void operator()(const std::vector<inspection_fields>& objects) const {
    out.begin_array();
    for (auto& object : objects) {
      out.begin_object();
      write(object);
      out.end_object();
    }
    out.end_array();
  }
  void write(const inspection_fields& object) const {
    for (auto& field : object.fields()) {
      out.key(field.name);
      std::visit(*this, field.content);
    }
  }
};

void write_raft_group_id(json_writer& out,
                         const std::optional<uint32_t>& group) {
  if (group)
    out.number("group", *group);
  else
    out.null("group");
}

void write_actor_summary(json_writer& out,
                         const actors::inspected_actor& actor) {
  out.text("id", actor.actor.id).text("kind", actor.actor.kind);
  out.text("name", actor.actor.name);
  write_raft_group_id(out, actor.actor.group);
  if (actor.status)
    out.number("mailbox", actor.status->mailbox);
  else
    out.null("mailbox");
  out.text("state", actor.state());
  if (actor.status && actor.status->active_at != 0)
    out.time("lastActiveAt", actor.status->active_at);
  else
    out.null("lastActiveAt");
}

// -- actors -------------------------------------------------------------------

result<actors::actor_query> parse_actor_list(const request_context& request) {
  query_reader in{request.query};
  actors::actor_query out;
  auto one_of = [&in](std::string_view name, const auto& allowed) {
    auto text = in.text(name).value_or("");
    bool known = text.empty() || std::ranges::contains(allowed, text);
    if (!known)
      in.fail(
        fmt::format("{} must be one of: {}", name, fmt::join(allowed, ", ")));
    return text;
  };
  out.filter.kind = one_of("kind", actors::actor_kinds());
  out.state =
    one_of("state", std::vector<std::string_view>{"idle", "active", "busy"});
  out.filter.queue = in.text("queue").value_or("");
  if (auto tenant = in.text("tenant")) {
    out.filter.tenant = domain::parse_uuid(*tenant);
    if (!out.filter.tenant)
      in.fail("tenant must be a UUID");
  }
  if (auto after = in.text("after")) {
    auto from = actors::parse_list_position(*after);
    if (from)
      out.from = std::move(*from);
    else
      in.fail("after must be the nextAfter of the page before");
  }
  out.limit = static_cast<size_t>(
    in.integer("limit", 1, actor_page_max).value_or(actor_page_default));
  TRY(in.status());
  return out;
}

http_response render_actors(const actors::actor_page& page) {
  json_writer out{256 + 256 * page.actors.size()};
  out.begin_object().key("actors").begin_array();
  for (auto& actor : page.actors) {
    out.begin_object();
    write_actor_summary(out, actor);
    out.end_object();
  }
  out.end_array();
  if (page.next)
    out.text("nextAfter", to_text(*page.next));
  else
    out.null("nextAfter");
  out.end_object();
  return {200, out.take(), {}};
}

http_response render_actor(const result<actors::inspected_actor>& found) {
  if (!found)
    return render_error(found.reason());
  json_writer out{1024};
  out.begin_object();
  write_actor_summary(out, *found);
  if (found->actor.tenant)
    out.id("tenant", *found->actor.tenant);
  else
    out.null("tenant");
  out.key("details");
  if (found->status) {
    out.begin_object();
    value_writer{out}.write(found->status->state);
    out.end_object();
  } else {
    out.null();
  }
  out.end_object();
  return {200, out.take(), {}};
}

// -- raft groups --------------------------------------------------------------

http_response
render_groups(const std::vector<actors::inspected_actor>& actors,
              const std::vector<std::vector<domain::uuid>>& tenants) {
  json_writer out{1024};
  out.begin_object().key("groups").begin_array();
  for (auto& actor : actors) {
    if (!actor.actor.group)
      continue;
    out.begin_object().number("group", *actor.actor.group);
    out.text("state", actor.state());
    if (actor.status)
      value_writer{out}.write(actor.status->state);
    out.key("tenants").begin_array();
    for (auto& tenant : tenants[*actor.actor.group])
      out.id(tenant);
    out.end_array().end_object();
  }
  out.end_array().key("log");
  auto log = std::find_if(actors.begin(), actors.end(),
                          [](auto& actor) { return !actor.actor.group; });
  if (log != actors.end() && log->status) {
    out.begin_object();
    value_writer{out}.write(log->status->state);
    out.end_object();
  } else {
    out.null();
  }
  out.end_object();
  return {200, out.take(), {}};
}

// -- transactions -------------------------------------------------------------

enum class verdict_filter : uint8_t { any, refused, slow };

std::string_view request_kind_name(domain::request_kind kind) {
  using domain::request_kind;
  switch (kind) {
  case request_kind::transaction:
    return "transaction";
  case request_kind::push:
    return "push";
  case request_kind::ack:
    return "ack";
  case request_kind::kv:
    return "kv";
  case request_kind::timers:
    return "timers";
  }
  return "";
}

void write_transaction(json_writer& out, uint32_t group,
                       const actors::finished_transaction& transaction) {
  bool aborted = transaction.reason != domain::abort_reason::none;
  out.begin_object()
    .id("requestId", transaction.request_id)
    .id("tenant", transaction.tenant)
    .number("group", group)
    .text("kind", request_kind_name(transaction.kind))
    .text("verdict", aborted ? "refused" : "committed");
  if (aborted)
    out.text("reason", to_string(transaction.reason))
      .text("error", transaction.error);
  else
    out.null("reason").null("error");
  out.time("at", transaction.at)
    .number("tookUs", static_cast<uint64_t>(transaction.duration_us))
    .number("participants", transaction.participants)
    .key("votes")
    .begin_array();
  for (auto& vote : transaction.votes) {
    bool yes = vote.reason == domain::abort_reason::none;
    out.begin_object()
      .text("actor", vote.actor)
      .text("kind", vote.kind)
      .text("vote", yes ? "yes" : "no");
    if (!yes)
      out.text("reason", to_string(vote.reason));
    out.end_object();
  }
  out.end_array().end_object();
}

http_response render_recent(const std::vector<actors::recent_ptr>& groups,
                            verdict_filter filter) {
  using entry = std::pair<uint32_t, actors::finished_transaction>;
  std::vector<entry> entries;
  auto add = [&entries](uint32_t group, auto transactions) {
    for (auto& transaction : transactions)
      entries.emplace_back(group, std::move(transaction));
  };
  for (uint32_t g = 0; g < groups.size(); ++g) {
    if (!groups[g])
      continue;
    if (filter != verdict_filter::slow)
      add(g, groups[g]->aborted());
    if (filter == verdict_filter::slow)
      add(g, groups[g]->slow());
    if (filter != verdict_filter::any)
      continue;
    for (auto& transaction : groups[g]->slow())
      if (transaction.reason ==
          domain::abort_reason::none) // aborted ones were added above
        entries.emplace_back(g, std::move(transaction));
  }
  std::stable_sort(entries.begin(), entries.end(),
                   [](auto& a, auto& b) { return a.second.at > b.second.at; });
  json_writer out{1024};
  out.begin_object().key("transactions").begin_array();
  for (auto& [group, transaction] : entries)
    write_transaction(out, group, transaction);
  out.end_array().end_object();
  return {200, out.take(), {}};
}

// -- the supervision tree -----------------------------------------------------

void write_loaded(json_writer& out,
                  const std::optional<actors::group_summary>& group) {
  if (!group) {
    out.null("leads").null("restarts");
    out.key("failures").begin_array().end_array();
    out.key("children").begin_array().end_array();
    return;
  }
  out.boolean("leads", group->leads).number("restarts", group->restarts);
  out.key("failures").begin_array();
  for (auto& failure : group->failed)
    out.begin_object()
      .time("at", failure.at)
      .text("actor", failure.actor)
      .text("reason", failure.reason)
      .end_object();
  out.end_array().key("children").begin_array();
  for (size_t i = 0; i < group->loaded.size(); ++i)
    if (group->loaded[i] != 0)
      out.begin_object()
        .text("kind", actors::loaded_actors::kinds[i])
        .number("count", group->loaded[i])
        .end_object();
  out.end_array();
}

http_response
render_tree(const std::vector<actors::live_actor>& core,
            const std::vector<std::optional<actors::group_summary>>& groups) {
  json_writer out{1024};
  out.begin_object()
    .text("id", "supervisor")
    .text("kind", "supervisor")
    .key("children")
    .begin_array();
  for (auto& actor : core) {
    if (actor.kind == "supervisor")
      continue;
    out.begin_object().text("id", actor.id).text("kind", actor.kind);
    write_raft_group_id(out, actor.group);
    if (actor.kind == "tenant-group" && *actor.group < groups.size())
      write_loaded(out, groups[*actor.group]);
    out.end_object();
  }
  out.end_array().end_object();
  return {200, out.take(), {}};
}

// -- handlers -----------------------------------------------------------------

constexpr std::string_view passivate_suffix = "/passivate";
// Per Raft group.
constexpr size_t listed_tenants_max = 100;

actors::inspected_node node_of(const node_services& services) {
  actors::inspected_node out;
  out.system = &services.system;
  out.core = services.node.core_actors();
  for (uint32_t g = 0; g < services.node.groups(); ++g)
    out.groups.push_back(services.node.tenant_group_of(g));
  return out;
}

http_response render_outcome(const result<void>& outcome) {
  if (!outcome)
    return render_error(outcome.reason());
  json_writer out;
  out.begin_object().boolean("success", true).end_object();
  return {200, out.take(), {}};
}

parsed<node_task> list_actors(const request_context& request) {
  auto selection = TRY(parse_actor_list(request));
  return [selection = std::move(selection)](const node_services& services,
                                            response_callback respond) {
    actors::list_actors(node_of(services), selection,
                        [respond = std::move(respond)](auto page) {
                          respond(render_actors(page));
                        });
  };
}

node_task show_actor(const request_context& request) {
  return [id = request.path.at(0)](const node_services& services,
                                   response_callback respond) {
    actors::show_actor(node_of(services), id,
                       [respond = std::move(respond)](auto found) {
                         respond(render_actor(found));
                       });
  };
}

// Actor ids contain slashes, so the route matches the whole rest of the path
// and the action is its suffix.
parsed<node_task> change_actor(const request_context& request) {
  std::string_view id = request.path.at(0);
  if (!id.ends_with(passivate_suffix))
    return error_response(errc::no_such_route, "no route has this path");
  id.remove_suffix(passivate_suffix.size());
  return [id = std::string{id}](const node_services& services,
                                response_callback respond) {
    actors::passivate_actor(
      node_of(services), id,
      [respond = std::move(respond)](const auto& outcome) {
        respond(render_outcome(outcome));
      });
  };
}

node_task show_groups() {
  return [](const node_services& services, response_callback respond) {
    std::vector<std::shared_ptr<const persistence::store>> stores;
    for (uint32_t g = 0; g < services.node.groups(); ++g)
      stores.push_back(services.node.rows(g));
    actors::show_groups(
      node_of(services),
      [respond = std::move(respond), stores = std::move(stores)](auto reports) {
        std::vector<std::vector<domain::uuid>> tenants;
        for (auto& store : stores)
          tenants.push_back(actors::tenants_in(*store, listed_tenants_max));
        respond(render_groups(reports, tenants));
      });
  };
}

parsed<node_task> show_recent(const request_context& request) {
  query_reader in{request.query};
  auto verdict = in.text("verdict").value_or("");
  auto filter = verdict == "refused" ? verdict_filter::refused
                : verdict == "slow"  ? verdict_filter::slow
                                     : verdict_filter::any;
  if (filter == verdict_filter::any && !verdict.empty())
    return error_response(errc::bad_request, "verdict must be refused or slow");
  return [filter](const node_services& services, response_callback respond) {
    actors::show_recent(node_of(services), [respond = std::move(respond),
                                            filter](const auto& reports) {
      respond(render_recent(reports, filter));
    });
  };
}

node_task show_tree() {
  return [](const node_services& services, response_callback respond) {
    auto node = node_of(services);
    auto core = node.core;
    actors::summarize_groups(std::move(node),
                             [respond = std::move(respond),
                              core = std::move(core)](const auto& groups) {
                               respond(render_tree(core, groups));
                             });
  };
}

parsed<node_task> transfer_group(const request_context& request) {
  uint32_t group = 0;
  auto& text = request.path.at(0);
  auto end = text.data() + text.size();
  auto parsed_number = std::from_chars(text.data(), end, group);
  if (parsed_number.ec != std::errc{} || parsed_number.ptr != end)
    return error_response(errc::bad_request,
                          "the path must have the number of a raft group");
  auto body = TRY(read_body(request));
  fields in{body, {}};
  auto target =
    in.required_integer("to", 1, std::numeric_limits<int64_t>::max());
  TRY(in.status());
  return
    [group, target](const node_services& services, response_callback respond) {
      actors::transfer_leadership(
        node_of(services), group, services.node.self(),
        static_cast<raft::node_id>(target),
        [respond = std::move(respond)](const auto& outcome) {
          respond(render_outcome(outcome));
        });
    };
}

constexpr std::string_view inspection_schemas = R"(
ActorState = 'idle' | 'active' | 'busy' "busy: the actor did not reply within a second"
Vote = {actor: text, kind: text, vote: 'yes' | 'no', reason?: text}
LiveActor = {
  id: text "the actor's id"
  kind: text
  name: text "the actor's display name"
  group: int | null "null for an actor that serves the whole node"
  mailbox: int | null "messages in its mailbox"
  state: ActorState "active with work in flight; busy without a reply within
    a second"
  lastActiveAt: time | null
  tenant?: uuid | null
  details?: any "by kind: see docs/api/inspection.md"
}
InspectedGroup = {
  group: int "the Raft group's id"
  state: ActorState "active with work in flight; busy without a reply within
    a second"
  role?: 'leader' | 'follower' | 'candidate' | 'learner'
  leader?: int
  term?: int
  lastIndex?: int
  durableIndex?: int
  committedIndex?: int
  appliedIndex?: int
  logEntries?: int "log entries held in memory"
  logBytes?: int
  members?: [{
    id: int "the node's id"
    voter: bool
    raft: text
    http: text
    heard: bool | null
    match: int | null
    behind: int | null "log entries that the member lacks"
  }]
  tenants: [uuid]
}
Success = {success: bool}
)";

constexpr route inspection_routes[] = {
  {"GET",
   "/api/v1/admin/actors",
   access_level::cluster,
   scope_rule::denied,
   handler<&list_actors>,
   {.id = "listActors",
    .summary = "Lists the live actors of this node",
    .query = R"({
         kind?: text, tenant?: uuid, queue?: text "selects only this queue",
         state?: ActorState "active with work in flight; busy without a reply
         within a second",
     after?: text, limit?: 1..1000})",
    .responses = "200: {actors: [LiveActor], nextAfter: text | null}"}},
  {"GET",
   "/api/v1/admin/actors/*id",
   access_level::cluster,
   scope_rule::denied,
   handler<&show_actor>,
   {.id = "showActor",
    .summary = "Returns the full state of one actor",
    .responses = "200: LiveActor"}},
  {"POST",
   "/api/v1/admin/actors/*id",
   access_level::cluster,
   scope_rule::denied,
   handler<&change_actor>,
   {.id = "passivateActor",
    .summary = "Unloads an idle actor; the path ends with /passivate",
    .responses = "200: Success"}},
  {"GET",
   "/api/v1/admin/groups",
   access_level::cluster,
   scope_rule::denied,
   handler<&show_groups>,
   {.id = "inspectGroups",
    .summary = "Returns this node's view of the Raft groups",
    .responses = R"(200: {
     groups: [InspectedGroup]
     log: {segments: int "the number of log segments", bytes: int,
       syncs: int, records: int "the number of records written",
       failed: bool "whether the log has failed"} | null})"}},
  {"POST",
   "/api/v1/admin/groups/:group/transfer",
   access_level::cluster,
   scope_rule::denied,
   handler<&transfer_group>,
   {.id = "transferLeadership",
    .summary = "Transfers the leadership of a Raft group",
    .body = "{to: int \"the node's id\"}",
    .responses = "200: Success"}},
  {"GET",
   "/api/v1/admin/transactions/recent",
   access_level::cluster,
   scope_rule::denied,
   handler<&show_recent>,
   {.id = "listRecentTransactions",
    .summary = "Lists recent aborted and slow transactions with their votes",
    .query = R"({
         verdict?: 'refused' | 'slow' "selects aborted transactions, or those
         of 100 ms or more"})",
    .responses = R"(200: {transactions: [{
     requestId: uuid
     tenant: uuid
     group: int "the Raft group's id"
     kind: text "the kind of request"
     verdict: 'refused' | 'committed'
     reason: text | null
     error: text | null
     at: time
     tookUs: int
     participants: int
     votes: [Vote]}] "recent aborted or slow transactions"})"}},
  {"GET",
   "/api/v1/admin/tree",
   access_level::cluster,
   scope_rule::denied,
   handler<&show_tree>,
   {.id = "showSupervision",
    .summary = "Returns the supervision tree with actor counts and failures",
    .responses = R"(200: {
     id: text "the actor's id"
     kind: text
     children: [{
       id: text "the actor's id"
       kind: text
       group: int | null "the Raft group's id"
       leads?: bool | null
       restarts?: int | null
       failures?: [{at: time, actor: text, reason: text "why the actor failed"}]
       children?: [{kind: text, count: int "the number loaded"}]}]})"}},
};

} // namespace

resource inspection_resource() {
  return {inspection_routes, inspection_schemas};
}

} // namespace queen::net
