// Gathers a tenant's traffic report from all nodes.

#pragma once

#include "net/api/node_task.hpp"
#include "net/metrics/traffic_report.hpp"
#include "raft/types.hpp"

namespace queen::net {

struct gathered_traffic {
  traffic_report report;
  /// Nodes that did not reply, or that may be too old to understand the query.
  std::vector<raft::node_id> missing;
};

/// `on_done` runs on the I/O thread.
void gather_traffic(const node_services& services, const domain::uuid& tenant,
                    std::function<void(gathered_traffic)> on_done);

/// Followed by the tenant's id as text.
inline constexpr std::string_view traffic_query_prefix = "flows ";
void serve_traffic_query(const node_services& services, std::string_view tenant,
                         const std::function<void(std::string)>& respond);

} // namespace queen::net
