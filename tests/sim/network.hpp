// The wires between machines. A pair has a connection, which carries messages
// in order until it breaks; raft's own messages may be late, lost, doubled and
// out of order. Each direction can be cut, blocked or slowed by itself.

#pragma once

#include "actors/replication/peer/peer_messages.hpp"

#include <functional>
#include <map>
#include <random>

namespace queen::sim {

class network {
public:
  struct weather {
    uint32_t lost = 0, doubled = 0; // of a thousand raft messages
    int64_t delay_least_us = 50, delay_most_us = 1000;
    int64_t stray_us = 0;    // some raft messages take as much longer
    size_t bytes_per_us = 2; // for entries and snapshot chunks
  };
  /// What it does with the world: later things, and who is reached.
  struct ends {
    std::function<int64_t()> now;
    std::function<void(int64_t at, std::function<void()>)> at;
    std::function<void(raft::node_id from, raft::node_id to,
                       actors::peer_message)>
      arrived;
    std::function<void(raft::node_id at, raft::node_id with)> connected;
    std::function<void(raft::node_id at, raft::node_id with)> disconnected;
    std::function<void(raft::node_id at, raft::node_id peer, bool)> reachable;
  };
  network(ends to, uint64_t seed) : ends_(std::move(to)), chance_(seed) {}

  void joined(raft::node_id who);
  /// Its process is gone, and with it all of its connections.
  void left(raft::node_id who);

  /// Another machine stands in its place: what it wrote before arrives soon or
  /// not at all.
  void replaced(raft::node_id who) { replaced_[who] = ends_.now(); }
  /// For a change of the cluster's identity, which relies on connections: each
  /// begins with the sender's identity, and none outlives a process.
  void drop_in_flight() { ++generation_; }

  void post(raft::node_id from, raft::node_id to, actors::peer_message what);

  /// A beat of each open connection: `arrive` is called with the other end
  /// when it gets there.
  void beat(raft::node_id from, std::function<void(raft::node_id)> arrive);

  /// Nothing gets from one to the other any more. The connection notices after
  /// a while.
  void cut(raft::node_id from, raft::node_id to);
  void mend(raft::node_id from, raft::node_id to);
  /// `from` cannot dial `to`, but keeps receiving from it.
  void block_dialing(raft::node_id from, raft::node_id to, bool blocked);
  /// Until then, all but urgent messages wait for those before them.
  void limit_bandwidth(raft::node_id from, raft::node_id to,
                       int64_t bytes_per_second, int64_t until_us);
  void heal_all();
  /// The connection breaks, and its ends make a new one.
  void reset(raft::node_id a, raft::node_id b);
  void set(weather how) { weather_ = how; }
  /// Raft's messages then keep their order too, as they do on a real
  /// connection.
  void keep_order(bool enabled) { keeps_order_ = enabled; }

private:
  using pair = std::pair<raft::node_id, raft::node_id>;
  struct connection {
    bool open = false;
    uint64_t epoch = 0;
  };
  struct wire { // one direction
    bool cut = false;
    bool known = false; // the first end knows of a connection to the second
    int64_t busy_until = 0;
    bool blocked = false;
    int64_t bytes_per_second = 0, limited_until = 0;
    std::vector<std::shared_ptr<actors::peer_message>> stuck; // in order
  };

  connection& between(raft::node_id a, raft::node_id b) {
    return connections_[std::minmax(a, b)];
  }
  bool clear(raft::node_id a, raft::node_id b) {
    return !wires_[{a, b}].cut && !wires_[{b, a}].cut;
  }
  int64_t delay(const actors::peer_message& what);
  int64_t below(int64_t bound) {
    return static_cast<int64_t>(chance_() % static_cast<uint64_t>(bound));
  }
  void carry(raft::node_id from, raft::node_id to,
             std::shared_ptr<actors::peer_message> what);
  void deliver(int64_t at, raft::node_id from, raft::node_id to,
               std::shared_ptr<actors::peer_message> what);
  void connect(raft::node_id a, raft::node_id b);
  void hang_up(raft::node_id a, raft::node_id b);
  void lost(raft::node_id at, raft::node_id with);

  ends ends_;
  std::mt19937_64 chance_;
  weather weather_;
  bool keeps_order_ = false;
  std::map<raft::node_id, bool> up_;
  std::map<raft::node_id, int64_t> replaced_; // when
  uint64_t generation_ = 0;
  std::map<pair, connection> connections_;
  std::map<pair, wire> wires_;
};

} // namespace queen::sim
