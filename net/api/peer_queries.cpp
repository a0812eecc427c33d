#include "net/api/peer_queries.hpp"

#include "actors/node/node.hpp"
#include "net/api/analytics/gather_history.hpp"
#include "net/api/analytics/gather_traffic.hpp"
#include "net/api/cluster/raft_nodes.hpp"

namespace queen::net {

namespace {

constexpr auto peer_reply_timeout = std::chrono::seconds{2};

} // namespace

void query_peers(const node_services& services,
                 const std::vector<raft::node_id>& nodes,
                 const std::string& query,
                 std::function<void(peer_replies)> on_done) {
  struct pending_query {
    peer_replies replies;
    size_t outstanding;
    std::function<void(peer_replies)> on_done;
  };
  if (nodes.empty())
    return on_done({});
  auto pending = std::make_shared<pending_query>(
    pending_query{{}, nodes.size(), std::move(on_done)});
  for (auto id : nodes)
    services.node.query_peer(
      id, query, peer_reply_timeout, [=, post = services.post](auto reply) {
        post([=, reply = std::move(reply)]() mutable {
          pending->replies.emplace(id, std::move(reply));
          if (--pending->outstanding == 0)
            pending->on_done(std::move(pending->replies));
        });
      });
}

void view_group(const node_services& services, uint32_t group,
                std::function<void(actors::raft_view)> on_done) {
  services.node.view(
    group, [post = services.post, on_done = std::move(on_done)](auto view) {
      post([on_done, view = std::move(view)]() mutable {
        on_done(std::move(view));
      });
    });
}

void view_groups(const node_services& services,
                 std::function<void(std::vector<actors::raft_view>)> on_done) {
  struct pending_views {
    std::vector<actors::raft_view> views;
    size_t outstanding;
  };
  auto pending = std::make_shared<pending_views>();
  pending->views.resize(services.node.groups());
  pending->outstanding = pending->views.size();
  for (uint32_t g = 0; g < services.node.groups(); ++g)
    view_group(services, g, [pending, g, on_done](auto view) {
      pending->views[g] = std::move(view);
      if (--pending->outstanding == 0)
        on_done(std::move(pending->views));
    });
}

void serve_peer_query(const node_services& services, const std::string& query,
                      std::function<void(std::string)> respond) {
  if (query == member_status_query)
    serve_member_status(services, std::move(respond));
  else if (query.starts_with(traffic_query_prefix))
    serve_traffic_query(
      services, std::string_view{query}.substr(traffic_query_prefix.size()),
      respond);
  else if (query.starts_with(history_query_prefix))
    serve_history_query(
      services, std::string_view{query}.substr(history_query_prefix.size()),
      std::move(respond));
}

} // namespace queen::net
