// A tenant's pipeline as a graph of queues and consumer groups, its bottleneck,
// and its workers. Pure functions of the traffic report and of stored state.

#pragma once

#include "actors/domain/resources/flow.hpp"
#include "actors/query/live_leases.hpp"
#include "actors/query/pipeline_backlog.hpp"
#include "net/metrics/traffic_report.hpp"

namespace queen::net {

struct topology_queue {
  std::string name_space = {}, task = {};
  queue_traffic traffic = {};
  uint64_t pending = 0, dead_letters = 0;
  bool approximate = false;
};

struct topology_stage {
  actors::queries::group_backlog backlog = {};
  consumption traffic = {};
  uint64_t workers = 0; // seen in the last minute
};

struct topology {
  std::map<std::string, topology_queue> queues;
  std::map<stage_id, topology_stage> stages;
  std::map<edge_id, edge_traffic> edges; // both ends are in the maps above
  bool truncated = false;
};

/// Traffic of queues and groups that `backlog` lacks is dropped, except that a
/// timer's queue need not exist yet.
topology build_topology(const actors::queries::pipeline_backlog& backlog,
                        const traffic_report& observed, domain::time_us now);

/// Keeps a namespace's queues and groups, their edges, and the other ends of
/// those edges.
topology within_namespace(topology graph, std::string_view name_space);

enum class bottleneck_reason : uint8_t {
  paused,
  stalled, // nothing is acked
  failing, // more messages fail than complete
  slow,    // messages arrive at least as fast as they are acked
  draining
};

struct bottleneck {
  stage_id stage;
  bottleneck_reason reason = bottleneck_reason::slow;
  std::string message;
  std::optional<domain::hold_reason> limit = std::nullopt; // of a flow policy
};

/// A stage qualifies once a message has been overdue there for five seconds.
/// The one whose backlog grows fastest wins, then the one with the largest lag.
std::optional<bottleneck> find_bottleneck(const topology& graph);

/// Names the limit of the group's flow policy as the cause.
void attribute_to_limit(bottleneck& found, domain::hold_reason limit,
                        const std::optional<std::string>& key);

struct worker_status {
  worker_traffic traffic = {};
  uint64_t leases = 0, leased_messages = 0;
  domain::time_us lease_expires_at = 0; // the earliest
};
using worker_list = std::map<std::pair<stage_id, worker_id>, worker_status>;

/// Joins the workers that the nodes have seen with the leases that they hold.
worker_list
join_workers(const traffic_report& observed,
             const std::vector<actors::queries::live_lease>& leases);

} // namespace queen::net
