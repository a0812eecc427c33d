// The live pipeline: queues and consumer groups as a graph, and their workers.

#include "net/metrics/topology.hpp"

#include "actors/diagnostics/rules/facts.hpp"
#include "actors/runtime/environment.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/analytics/gather_traffic.hpp"
#include "net/api/groups/gather_holds.hpp"
#include "net/api/response_cache.hpp"
#include "net/api/route.hpp"
#include "net/metrics/rolling_count.hpp"

#include <fmt/format.h>

#include <set>

namespace queen::net {

namespace {

constexpr size_t scanned_leases_max = 50'000;

void write_traffic_rate(json_writer& out, std::string_view name,
                        const traffic_count& count) {
  out.raw(name, fmt::format("{:.2f}", count.per_second()));
}

void write_consumption(json_writer& out, const consumption& counts) {
  write_traffic_rate(out, "poppedPerSecond", counts.popped);
  write_traffic_rate(out, "ackedPerSecond", counts.acked);
  write_traffic_rate(out, "failedPerSecond", counts.failed);
}

void begin_traffic_response(json_writer& out, domain::time_us now,
                            const gathered_traffic& observed, bool truncated) {
  out.begin_object()
    .time("capturedAt", now)
    .number("windowSeconds", rolling_count::window_s)
    .key("nodesMissing")
    .begin_array();
  for (auto id : observed.missing)
    out.number(id);
  out.end_array().boolean("truncated", truncated);
}

// -- topology -----------------------------------------------------------------

std::string_view bottleneck_name(bottleneck_reason reason) {
  switch (reason) {
  case bottleneck_reason::paused:
    return "paused";
  case bottleneck_reason::stalled:
    return "stalled";
  case bottleneck_reason::failing:
    return "failing";
  case bottleneck_reason::slow:
    return "slow";
  case bottleneck_reason::draining:
    return "draining";
  }
  return "";
}

void write_topology_queue(json_writer& out, const std::string& name,
                          const topology_queue& queue) {
  out.begin_object()
    .text("name", name)
    .text("namespace", queue.name_space)
    .text("task", queue.task);
  write_traffic_rate(out, "pushedPerSecond", queue.traffic.pushed);
  write_traffic_rate(out, "externalPerSecond", queue.traffic.external);
  out.number("pending", queue.pending)
    .number("deadLetters", queue.dead_letters)
    .boolean("approximate", queue.approximate)
    .end_object();
}

void write_topology_stage(json_writer& out, const stage_id& id,
                          const topology_stage& stage) {
  auto& backlog = stage.backlog;
  out.begin_object()
    .text("queue", id.queue)
    .text("group", id.group)
    .boolean("paused", backlog.paused)
    .number("workers", stage.workers);
  write_consumption(out, stage.traffic);
  out.number("lag", backlog.lag)
    .number("processing", backlog.processing)
    .number("lagSeconds", static_cast<uint64_t>(backlog.lag_us / 1'000'000))
    .number("deadLetters", backlog.dead_letters)
    .boolean("approximate", backlog.approximate)
    .end_object();
}

void write_topology_edge(json_writer& out, const edge_id& id,
                         const edge_traffic& edge) {
  out.begin_object()
    .text("from", id.from.queue)
    .text("group", id.from.group)
    .text("to", id.to)
    .text("kind", id.via_timer ? "timer" : "push");
  write_traffic_rate(out, "perSecond", edge.messages);
  out.number("messages", edge.messages.total)
    .time("lastSeenAt", edge.last_seen)
    .end_object();
}

http_response render_topology(const topology& graph,
                              const std::optional<bottleneck>& worst,
                              domain::time_us now,
                              const gathered_traffic& observed) {
  json_writer out{4096};
  begin_traffic_response(out, now, observed, graph.truncated);
  out.key("queues").begin_array();
  for (auto& [name, queue] : graph.queues)
    write_topology_queue(out, name, queue);
  out.end_array().key("groups").begin_array();
  for (auto& [id, stage] : graph.stages)
    write_topology_stage(out, id, stage);
  out.end_array().key("edges").begin_array();
  for (auto& [id, edge] : graph.edges)
    write_topology_edge(out, id, edge);
  out.end_array().key("bottleneck");
  if (worst) {
    out.begin_object()
      .text("queue", worst->stage.queue)
      .text("group", worst->stage.group)
      .text("reason", bottleneck_name(worst->reason))
      .text("message", worst->message);
    if (worst->limit)
      out.text("limit", worst->limit == domain::hold_reason::rate_limit
                          ? "rate"
                          : "concurrency");
    out.end_object();
  } else {
    out.null();
  }
  return {200, out.end_object().take(), {}};
}

struct topology_request {
  domain::uuid tenant;
  domain::time_us now = 0;
  std::optional<std::string> name_space;
};

/// The queues of a namespace, and those that share an edge with one of them.
std::set<std::string> neighbourhood(const persistence::store& store,
                                    const topology_request& request,
                                    const traffic_report& observed) {
  std::set<std::string> inside;
  for (auto& queue : actors::queries::queues_of(store, request.tenant))
    if (queue.name_space == request.name_space)
      inside.insert(queue.name);
  auto out = inside;
  for (auto& [id, edge] : observed.edges)
    if (inside.contains(id.from.queue) || inside.contains(id.to))
      out.insert({id.from.queue, id.to});
  return out;
}

topology read_topology(const persistence::store& store,
                       const topology_request& request,
                       const traffic_report& observed) {
  std::set<std::string> selected;
  if (request.name_space)
    selected = neighbourhood(store, request, observed);
  auto backlog = actors::queries::read_pipeline_backlog(
    store, request.now, request.tenant, [&](auto& queue) {
      return !request.name_space || selected.contains(queue.name);
    });
  auto graph = build_topology(backlog, observed, request.now);
  return request.name_space
           ? within_namespace(std::move(graph), *request.name_space)
           : graph;
}

bool has_flow_policy(const persistence::store& store,
                     const domain::uuid& tenant, const stage_id& stage) {
  const auto queue = actors::queries::queue_named(store, tenant, stage.queue);
  return queue && store.get(domain::key::flow(queue->id, stage.group));
}

/// Runs on the read executor. Only the leader knows whether a flow policy holds
/// the bottleneck back.
void respond_with_topology(const std::shared_ptr<const node_services>& services,
                           const topology_request& request,
                           const gathered_traffic& observed,
                           const response_cache::fill_callback& on_done) {
  const auto started_us = services->env.steady_us();
  const auto store = services->store_of(request.tenant);
  topology graph;
  std::optional<bottleneck> worst;
  std::vector<policy_owner> owners;
  try {
    graph = read_topology(*store, request, observed.report);
    worst = find_bottleneck(graph);
    if (worst && has_flow_policy(*store, request.tenant, worst->stage))
      owners.push_back({worst->stage.queue, worst->stage.group});
  } catch (const persistence::read_failure& failure) {
    // Other requests may be waiting for this one in the cache.
    return on_done(render_error({errc::internal, failure.what()}), 0);
  }
  // The capture of `services` keeps them alive for `gather_holds`.
  auto on_holds = [services, graph = std::move(graph), worst, observed, on_done,
                   now = request.now,
                   worked_us = services->env.steady_us() - started_us](
                    const gathered_holds& holds) mutable {
    if (worst && !holds.empty())
      if (const auto limit =
            actors::diagnostics::limit_reached(holds.begin()->second)) {
        // A key's limit does not explain why nobody pops for the other keys.
        const auto& stage = graph.stages.at(worst->stage);
        if (stage.workers > 0 || limit->covers(stage.backlog.behind))
          attribute_to_limit(*worst, limit->reason, limit->key);
      }
    on_done(render_topology(graph, worst, now, observed), worked_us);
  };
  gather_holds(*services, request.tenant, std::move(owners),
               std::move(on_holds));
}

/// `on_done` runs on the read executor.
void compute_topology(const node_services& services,
                      const topology_request& request,
                      const response_cache::fill_callback& on_done) {
  const auto owned = std::make_shared<const node_services>(services);
  gather_traffic(services, request.tenant, [=](gathered_traffic observed) {
    owned->read([owned, request, on_done, observed = std::move(observed)] {
      respond_with_topology(owned, request, observed, on_done);
    });
  });
}

// Only the whole graph is cached. A cache entry's computation cannot be
// cancelled, so clients must not be able to start one per namespace.
parsed<node_task> show_topology(const request_context& context) {
  query_reader in{context.query};
  const topology_request request{context.tenant, context.now,
                                 in.text("namespace")};
  TRY(in.status());
  return node_task{
    [request](const node_services& services, const response_callback& respond) {
      if (request.name_space)
        return compute_topology(services, request,
                                [respond](auto& response, int64_t) {
                                  respond({response.status, response.body, {}});
                                });
      services.topologies->get(
        request.tenant, services.env, respond, [&](const auto& fill) {
          compute_topology(services.shared(), request,
                           response_cache::on_io_thread(services, fill));
        });
    }};
}

// -- workers ------------------------------------------------------------------

struct workers_request {
  domain::uuid tenant;
  domain::time_us now = 0;
  std::optional<std::string> queue, group;
  size_t limit = 0;
};

void write_worker(json_writer& out, const stage_id& stage, const worker_id& id,
                  const worker_status& worker) {
  auto& traffic = worker.traffic;
  out.begin_object()
    .text_or_null("name", id.name)
    .text_or_null("address", traffic.address)
    .text("queue", stage.queue)
    .text("group", stage.group)
    .number("leases", worker.leases)
    .number("leasedMessages", worker.leased_messages)
    .time("leaseExpiresAt", worker.lease_expires_at);
  write_consumption(out, traffic.counts);
  out.number("popped", traffic.counts.popped.total)
    .number("acked", traffic.counts.acked.total)
    .number("failed", traffic.counts.failed.total)
    .text_or_null("lastError", traffic.last_error)
    .time("lastSeenAt", traffic.last_seen)
    .boolean("olderSdk", traffic.older_sdk)
    .end_object();
}

http_response render_workers(const persistence::store& store,
                             const workers_request& request,
                             const gathered_traffic& observed) {
  auto held = actors::queries::list_live_leases(
    store, request.now, request.tenant, scanned_leases_max);
  auto workers = join_workers(observed.report, held.leases);
  std::erase_if(workers, [&](auto& worker) {
    auto& stage = worker.first.first;
    return (request.queue && *request.queue != stage.queue) ||
           (request.group && *request.group != stage.group);
  });
  json_writer out{4096};
  begin_traffic_response(out, request.now, observed,
                         observed.report.truncated || held.truncated);
  out.number("total", workers.size()).key("workers").begin_array();
  size_t listed = 0;
  for (auto& [key, worker] : workers)
    if (listed++ < request.limit)
      write_worker(out, key.first, key.second, worker);
  return {200, out.end_array().end_object().take(), {}};
}

parsed<node_task> list_workers(const request_context& context) {
  query_reader in{context.query};
  const workers_request request{
    context.tenant, context.now, in.text("queue"), in.text("group"),
    static_cast<size_t>(in.integer("limit", 1, 1000).value_or(200))};
  TRY(in.status());
  return node_task{
    [request](const node_services& services, const response_callback& respond) {
      gather_traffic(services, request.tenant, [=](gathered_traffic observed) {
        services.read([request, respond, observed = std::move(observed),
                       store = services.store_of(request.tenant)] {
          respond(render_workers(*store, request, observed));
        });
      });
    }};
}

constexpr std::string_view topology_schemas = R"(
TopologyQueue = {
  name: text "the queue's name"
  namespace: text
  task: text
  pushedPerSecond: number "all inflow, including fired timers and replays"
  externalPerSecond: number "pushed by requests that ack nothing"
  pending: int "the largest lag of its groups, or all messages if it has none"
  deadLetters: int
  approximate: bool
}
TopologyGroup = {
  queue: text
  group: text
  paused: bool
  workers: int "seen in the last minute"
  poppedPerSecond: number
  ackedPerSecond: number
  failedPerSecond: number
  lag: int "unconsumed messages"
  processing: int "leased messages"
  lagSeconds: int "age of the oldest unconsumed message"
  deadLetters: int
  approximate: bool
}
TopologyEdge = {
  from: text "the queue whose messages were acked"
  group: text
  to: text "the queue that was pushed to"
  kind: 'push' | 'timer' "whether messages were pushed or scheduled"
  perSecond: number
  messages: int "since the nodes started"
  lastSeenAt: time "the time of the latest transaction"
}
Bottleneck = {
  queue: text
  group: text
  reason: 'paused' | 'stalled' | 'failing' | 'slow' | 'draining' "why the
    group has a backlog"
  limit?: 'rate' | 'concurrency' "the limit of the group's flow policy that holds messages back"
  message: text
}
Topology = {
  capturedAt: time
  windowSeconds: int "the period that rates cover"
  nodesMissing: [int]
  truncated: bool
  queues: [TopologyQueue]
  groups: [TopologyGroup] "one element per queue and consumer group"
  edges: [TopologyEdge]
  bottleneck: Bottleneck | null
}
Worker = {
  name: text | null "the Queen-Worker header, or else the token's subject"
  address: text | null "the client's IP address"
  queue: text
  group: text
  leases: int "leased partitions"
  leasedMessages: int
  leaseExpiresAt: time | null "the earliest expiry"
  poppedPerSecond: number
  ackedPerSecond: number
  failedPerSecond: number
  popped: int
  acked: int
  failed: int "failed, retry and dlq acks"
  lastError: text | null
  lastSeenAt: time | null "the last completed pop or ack"
  olderSdk: bool "a pop within a minute of its last one lacked Queen-Level; such
    pops get no messages at format level 11"
}
)";

constexpr route topology_routes[] = {
  {"GET",
   "/api/v1/topology",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_topology>,
   {.id = "getTopology",
    .summary = "Returns the pipeline graph with its rates and bottleneck",
    .query = R"({
         namespace?: text "selects queues with this namespace label"})",
    .responses = "200: Topology"}},
  {"GET",
   "/api/v1/workers",
   access_level::read_only,
   scope_rule::denied,
   handler<&list_workers>,
   {.id = "listWorkers",
    .summary = "Lists the workers of each consumer group",
    .query = R"({
         queue?: text "selects only this queue", group?: text,
         limit?: 1..1000 "the maximum number of results; default 200"})",
    .responses = R"(200: {
     capturedAt: time
     windowSeconds: int
     nodesMissing: [int]
     truncated: bool
     total: int "matching workers, including those beyond the limit"
     workers: [Worker] "one element per queue, consumer group and worker"})"}},
};

} // namespace

resource topology_resource() {
  return {topology_routes, topology_schemas};
}

} // namespace queen::net
