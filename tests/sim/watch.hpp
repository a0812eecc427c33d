// What must hold at every moment, seen from outside: consensus by what nodes
// write to each other, the state machine by what their stores hold (Ongaro's
// thesis, figure 3.2).

#pragma once

#include "actors/replication/peer/peer_messages.hpp"
#include "tests/sim/checkers/history.hpp"

#include <map>

namespace queen::sim {

class watch {
public:
  /// Nothing, or what is broken.
  complaints posted(raft::node_id from, const actors::peer_message& what);
  complaints applied(raft::node_id at, uint32_t group, uint64_t index,
                     uint64_t digest);

  /// Of the newest leader that wrote to anybody; 0: none did.
  raft::term_t term_of(uint32_t group) const;
  /// Who has led since that term, in order.
  std::vector<raft::node_id> leaders_since(uint32_t group,
                                           raft::term_t after) const;

  /// The node may forget that it was a candidate. A restart ends a candidacy,
  /// so another vote in that term is harmless; two leaders are still detected.
  void lost_tail(raft::node_id node);

private:
  struct seen_entry {
    raft::term_t before = 0; // of the entry before it
    uint64_t bytes = 0;      // their hash
    domain::uuid request;    // the call that it is of; nil: of none
  };
  struct group {
    std::map<raft::term_t, raft::node_id> leaders;
    // For whom, by term and voter.
    std::map<std::pair<raft::term_t, raft::node_id>, raft::node_id> votes;
    std::map<std::pair<raft::index_t, raft::term_t>, seen_entry> entries;
    // What was committed at an index, and in which term that was first told.
    std::map<raft::index_t, std::pair<raft::term_t, raft::term_t>> committed;
    std::map<uint64_t, uint64_t> digests; // by applied index
    std::map<domain::uuid, raft::index_t> ran;
    raft::index_t looked_at = 0; // up to here, for calls that ran twice
  };

  static complaints voted(raft::node_id from, group& in, raft::term_t term,
                          raft::node_id candidate);
  complaints appended(raft::node_id from, group& in,
                      const raft::append_request& what);
  complaints ran_twice(group& in, const raft::append_request& what);

  std::map<uint32_t, group> groups_;
};

} // namespace queen::sim
