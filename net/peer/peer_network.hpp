// The connections of a node to the others, on a thread of their own. Each node
// dials the others and sends its messages there; what they send comes over the
// connections that they dialed. So there are two between a pair, neither waits
// for the other, and no rule is needed for who calls whom.
//
// Urgent messages travel the other way, from the acceptor to the dialer. That
// direction is otherwise idle, so they wait in no queue or socket buffer.
//
// A node that calls says where it is reached: one that no configuration names
// can be called back.

#pragma once

#include "actors/replication/peer/peer_messages.hpp"
#include "net/peer/peer_connection.hpp"
#include "net/peer/peer_tls.hpp"
#include "raft/membership.hpp"

#include <caf/actor_system.hpp>

#include <list>
#include <map>
#include <random>
#include <thread>

namespace queen::net {

class peer_network {
public:
  /// All are called on the network's thread and must not block it.
  struct listener {
    std::function<void(raft::node_id from, actors::peer_message)> arrived;
    /// A connection is fresh, of either direction: what was said before may be
    /// lost.
    std::function<void(raft::node_id with)> connected;
    /// One has ended, of either direction. It is told before the next one of
    /// that direction begins.
    std::function<void(raft::node_id with)> disconnected = [](raft::node_id) {};
    /// What a node tells with each sign that it is alive (peer_options::alive).
    std::function<void(raft::node_id from, const std::string&)> alive =
      [](raft::node_id, const std::string&) {};
    /// This node must end: another process has its id and is reached at its
    /// address. Nothing has been sent to other nodes when that is so from the
    /// beginning.
    std::function<void(const error&)> failed = [](const error&) {};
    /// The connection that this node dials has been established, or has failed.
    std::function<void(raft::node_id peer, bool)> reachable = [](raft::node_id,
                                                                 bool) {};
  };

  /// Must outlive the actors of its links.
  explicit peer_network(peer_options options);
  ~peer_network();
  peer_network(const peer_network&) = delete;
  peer_network& operator=(const peer_network&) = delete;

  /// The port. Errors: bad_setting, io_failed.
  result<uint16_t> start(listener tell);
  /// Nobody is told anything any more when it returns.
  void stop();
  peer_tls& tls() { return tls_; }

  /// The way to a node, until its actor ends; a later one to the same node
  /// takes its place. A member without an address is called where it said that
  /// it is, once it has called here. From any thread, also before `start`.
  actors::peer_link_actor link_to(caf::actor_system& system, raft::node_id to,
                                  const raft::member& where);
  /// Sends an urgent message without the link's actor. From any thread.
  void post_urgent(raft::node_id to, const actors::peer_message& message);

private:
  struct way;
  /// What repeats is logged once in a while.
  class seldom {
  public:
    bool now();
    void reset() { next_ = {}; }

  private:
    std::chrono::steady_clock::time_point next_{};
  };
  struct caller {
    std::shared_ptr<peer_connection> connection;
    std::string address;
    std::vector<std::string> urgent = {}; // frames that wait for it
  };

  asio::awaitable<void> listen();
  asio::awaitable<void> welcome(std::shared_ptr<peer_connection> stranger);
  void record_address(raft::node_id node, const std::string& address);
  bool may_have_moved(raft::node_id node, const std::string& announced) const;
  bool is_duplicate(const peer_hello& hello) const;
  std::string next_address(way& to) const;
  using receiver = std::function<result<void>(actors::peer_message)>;
  peer_connection::sink sink_for(raft::node_id from, receiver receive) const;
  void send_urgent(raft::node_id to, std::string frame);
  result<void> receive_urgent(raft::node_id from, actors::peer_message message);
  asio::awaitable<void> look_for_double();
  asio::awaitable<bool> meets_double();
  asio::awaitable<void> keep_calling(std::shared_ptr<way> to);
  asio::awaitable<std::string> call(std::shared_ptr<way> to);
  void lost(way& to);
  asio::awaitable<void> pause(asio::steady_timer& timer,
                              std::chrono::milliseconds longest);

  peer_options options_;
  listener tell_;
  asio::io_context io_{1};
  peer_tls tls_{options_.tls};
  asio::ip::tcp::acceptor acceptor_{io_};
  std::list<std::shared_ptr<peer_connection>> strangers_;
  std::map<raft::node_id, caller> callers_;
  std::map<raft::node_id, std::shared_ptr<way>> ways_;
  std::map<raft::node_id, std::string> addresses_; // kept after a removal
  // What changes of members have replaced since this process started.
  std::set<std::pair<raft::node_id, std::string>> former_addresses_;
  seldom refusals_, duplicates_, former_callers_;
  bool stopping_ = false;
  bool looked_ = false;  // whether there is another node of this id
  bool doubled_ = false; // there is
  std::shared_ptr<peer_connection> look_;
  host_lookup own_name_{io_};
  asio::steady_timer next_look_{io_};
  std::minstd_rand chance_{std::random_device{}()};
  std::thread thread_;
};

} // namespace queen::net
