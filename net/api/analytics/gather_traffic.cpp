#include "net/api/analytics/gather_traffic.hpp"

#include "net/api/peer_queries.hpp"
#include "net/metrics/node_metrics.hpp"

namespace queen::net {

void gather_traffic(const node_services& services, const domain::uuid& tenant,
                    std::function<void(gathered_traffic)> on_done) {
  view_group(
    services, 0,
    [services, tenant, on_done = std::move(on_done)](const auto& view) {
      std::vector<raft::node_id> peers;
      for (auto& [id, member] : view.members)
        if (id != view.self)
          peers.push_back(id);
      query_peers(
        services, peers, std::string{traffic_query_prefix} + to_string(tenant),
        [=](const peer_replies& replies) {
          gathered_traffic out{services.metrics.pipeline_traffic(tenant), {}};
          for (auto& [id, reply] : replies) {
            auto report = reply ? decode_traffic_report(*reply)
                                : result<traffic_report>{reply.reason()};
            if (report)
              out.report.merge(*report);
            else
              out.missing.push_back(id);
          }
          on_done(std::move(out));
        });
    });
}

void serve_traffic_query(const node_services& services, std::string_view tenant,
                         const std::function<void(std::string)>& respond) {
  if (auto id = domain::parse_uuid(tenant))
    respond(encode(services.metrics.pipeline_traffic(*id),
                   services.node.level() == newest_level ||
                       services.node.members_support(0, newest_level)
                     ? newest_level
                     : serving_level));
}

} // namespace queen::net
