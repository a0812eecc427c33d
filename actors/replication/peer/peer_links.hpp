// The ways from this node to the others, one each, shared by all raft groups.

#pragma once

#include "actors/replication/peer/peer_messages.hpp"
#include "raft/membership.hpp"

#include <functional>
#include <mutex>
#include <vector>

namespace queen::actors {

class peer_links {
public:
  /// A member without addresses is one that has called here and that no group
  /// has named yet: a leader that this node joins.
  using opener =
    std::function<peer_link_actor(raft::node_id, const raft::member&)>;

  peer_links(raft::node_id self, opener open)
    : self_(self), open_(std::move(open)) {}

  /// The members in force of one group. Links to nodes that no group names any
  /// more end.
  void know(uint32_t group, const raft::members& all);
  peer_link_actor to(raft::node_id node);
  std::map<raft::node_id, peer_link_actor> all();
  /// A link counts as reachable until its connection has failed.
  void set_reachable(raft::node_id node, bool reachable);
  bool is_reachable(raft::node_id node);

  struct arrival {
    int64_t steady_us = 0;
    raft::message message;
  };
  /// Records when a keep-alive arrived, for a Raft actor that runs late.
  void record_keep_alive(uint32_t group, arrival received);
  /// Removes the group's records and returns them, oldest first.
  std::vector<arrival> take_keep_alives(uint32_t group);

  /// Ends every link.
  void close();

private:
  struct link {
    peer_link_actor who;
    raft::member where;
    bool reachable = true;
  };
  void end(const link& which);

  raft::node_id self_;
  opener open_;
  std::mutex mutex_;
  std::map<uint32_t, raft::members> groups_;
  std::map<raft::node_id, link> links_;
  bool closed_ = false;
  std::map<uint32_t, std::vector<arrival>> keep_alives_;
};

} // namespace queen::actors
