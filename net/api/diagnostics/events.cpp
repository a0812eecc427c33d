#include "net/api/diagnostics/events.hpp"

#include "actors/node/node.hpp"
#include "actors/query/event_list.hpp"
#include "config/json/json_writer.hpp"
#include "config/version.hpp"
#include "net/api/route.hpp"
#include "net/metrics/node_metrics.hpp"

#include <algorithm>

namespace queen::net {

namespace {

namespace events = actors::events;

// Events queue up only while the cluster has no leader.
constexpr size_t queued_events_max = 64;

void write_event(json_writer& out, const events::event& event) {
  out.begin_object()
    .time("at", event.at)
    .text("kind", event.kind)
    .text_or_null("who", event.principal)
    .text_or_null("queue", event.queue)
    .text_or_null("group", event.group);
  if (event.node != 0)
    out.number("node", event.node);
  else
    out.null("node");
  out.text("text", event.text)
    .raw("before", event.before)
    .raw("after", event.after)
    .end_object();
}

parsed<local_query> list_events(const request_context& request) {
  query_reader in{request.query};
  actors::queries::event_filter filter;
  filter.from = in.time("from").value_or(0);
  filter.to = in.time("to").value_or(INT64_MAX);
  filter.queue = in.text("queue");
  filter.kind = in.text("kind");
  filter.limit =
    static_cast<size_t>(in.integer("limit", 1, 1000).value_or(100));
  filter.after = in.text("after").value_or("");
  TRY(in.status());
  return [tenant = request.tenant, filter](const persistence::store& store,
                                           domain::time_us now) {
    auto page = actors::queries::events_of(store, tenant, now, filter);
    json_writer out{64 + page.found.size() * 256};
    out.begin_object().key("events").begin_array();
    for (auto& event : page.found)
      write_event(out, event);
    out.end_array().text_or_null("nextAfter", page.next).end_object();
    return http_response{200, out.take(), {}};
  };
}

} // namespace

// -- cluster events -----------------------------------------------------------

void record_event(const node_services& services, const events::event& event,
                  const domain::uuid& id, std::function<void(bool)> on_done) {
  domain::transaction transaction;
  transaction.request_id = services.env.new_uuid();
  transaction.tenant = domain::default_tenant();
  transaction.kind = domain::request_kind::kv;
  transaction.kv.push_back(events::to_kv_op(event, id));
  services.submit(
    std::make_shared<const domain::command>(std::move(transaction)), {},
    [on_done = std::move(on_done)](const domain::reply& reply) {
      if (on_done)
        on_done(!std::holds_alternative<error>(reply));
    });
}

void record_membership_change(const node_services& services,
                              const domain::change_members& command,
                              const std::string& principal) {
  using change = domain::members_change;
  std::string ids;
  for (auto id : command.ids)
    ids += (ids.empty() ? "" : ", ") + std::to_string(id);
  events::event out;
  out.at = services.env.wall_us();
  out.kind = "members";
  out.principal = principal;
  switch (command.kind) {
  case change::none:
    return;
  case change::add_learner:
    out.text = "node " + ids + " is a learner";
    break;
  case change::promote:
    out.text = "node " + ids + " is a voter";
    break;
  case change::set_voters:
    out.text = "voters are now " + ids;
    break;
  case change::remove:
    out.text = "node " + ids + " was removed";
    break;
  }
  if (command.ids.size() == 1)
    out.node = command.ids[0];
  record_event(services, out, services.env.new_uuid());
}

node_events::node_events(const node_services& services)
  : services_(services), groups_(services.node.groups()) {
  for (uint32_t g = 0; g < groups_.size(); ++g)
    groups_[g].restarts = services.node.status(g).restarts.load();
  add("booted", std::string{"started with version "} + version);
}

void node_events::add(std::string_view kind, std::string text) {
  events::event event;
  event.at = services_.env.wall_us();
  event.kind = kind;
  event.node = services_.node.self();
  event.text = "node " + std::to_string(event.node) + " " + std::move(text);
  if (queue_.size() < queued_events_max)
    queue_.push_back({services_.env.new_uuid(), std::move(event)});
}

void node_events::poll() {
  std::string leads, restarted;
  for (uint32_t g = 0; g < groups_.size(); ++g) {
    auto& status = services_.node.status(g);
    auto& before = groups_[g];
    if (!std::exchange(before.leads, status.leads.load()) && before.leads)
      leads += (leads.empty() ? "" : ", ") + std::to_string(g);
    auto restarts = status.restarts.load();
    if (std::exchange(before.restarts, restarts) != restarts)
      restarted += (restarted.empty() ? "" : ", ") + std::to_string(g);
  }
  // A standalone node is always the leader, so it has no elections to report.
  if (!leads.empty() && !services_.settings.raft_peers.empty())
    add("elected", "leads Raft group " + leads);
  if (!restarted.empty())
    add("restarted",
        "restarted the actors of Raft group " + restarted + " after a failure");
  if (auto quarantine = services_.metrics.maintenance().take_repair())
    add("repaired", "replaced its corrupt data with a copy from its peers; the "
                    "corrupt data is in " +
                      *quarantine);
  if (queue_.empty() || std::exchange(sending_, true))
    return;
  auto& next = queue_.front();
  record_event(services_, next.event, next.id,
               [this, alive = std::weak_ptr{alive_}](bool written) {
                 if (!alive.lock())
                   return;
                 sending_ = false;
                 if (written)
                   queue_.pop_front();
               });
}

namespace {

constexpr std::string_view events_schemas = R"(
Event = {
  at: time
  kind: text "the kind of event, such as configured"
  who: text | null "the subject of the caller's token"
  queue: text | null
  group: text | null
  node: int | null
  text: text
  before: any
  after: any "the value after the change"
}
)";

constexpr route events_routes[] = {
  {"GET",
   "/api/v1/events",
   access_level::read_only,
   scope_rule::denied,
   handler<&list_events>,
   {.id = "listEvents",
    .summary = "Lists audit events, newest first",
    .query = R"({
         from?: text "a time", to?: text,
         queue?: text "selects only this queue",
         kind?: text "the kind of event, such as configured",
     limit?: 1..1000, after?: text "nextAfter of the previous page"})",
    .responses = "200: {events: [Event], nextAfter: text | null}"}},
};

} // namespace

resource events_resource() {
  return {events_routes, events_schemas};
}

} // namespace queen::net
