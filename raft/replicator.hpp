// The leader's side of replication: tracks each follower's log, and sends it
// entries from memory or disk, or requests a snapshot. Lives for one term.

#pragma once

#include "raft/progress.hpp"
#include "raft/replica.hpp"

namespace queen::raft {

/// A leader's view of another member.
struct follower_status {
  index_t match = 0;     // highest index known to be replicated
  bool heard = false;    // within an election timeout
  bool snapshot = false; // one is in flight
  std::optional<uint64_t>
    silent_ticks; // since its last response; empty: never responded
};

class replicator {
public:
  /// Call before the term's first entry is appended.
  explicit replicator(replica& node)
    : node_(node), term_start_(node.log.last_index() + 1) {
    update_members();
  }

  index_t term_start() const { return term_start_; }
  index_t match(node_id id) const { return followers_.at(id).match(); }
  /// The highest value that a majority of the voters has.
  uint64_t majority_has(uint64_t own,
                        uint64_t (*value_of)(const progress&)) const;
  /// The responsive voter with the longest log; 0: none.
  node_id successor() const;
  bool is_sending_snapshot() const;
  std::map<node_id, follower_status> followers() const;
  /// Followers may need the entries after this one from the disk.
  index_t needed_after() const;

  void update_members();
  void set_limits(node_id id, const member_limits& limits);
  void tick();
  void send_heartbeats();
  void replicate();
  /// Returns false if the response was ignored.
  bool on_response(node_id from, const append_response& response);
  /// Returns false if the sender is no member.
  bool on_keep_alive(node_id from);
  void entries_read(const log_read& request,
                    std::optional<stored_entries> stored);
  void snapshot_sent(node_id to, index_t index);
  /// Drops the applied entries that no follower needs from memory.
  void compact_log();

private:
  void send_heartbeat(node_id to, progress& follower);
  void send_append(node_id to, progress& follower);
  void send_from_memory(node_id to, progress& follower);
  bool withholds(progress& follower, bool fits);
  bool withholds_backlog(progress& follower, uint64_t bytes);
  void post_append(node_id to, append_request append);
  void request_entries(node_id to, progress& follower);

  replica& node_;
  const index_t term_start_;
  std::map<node_id, progress> followers_;
  uint64_t space_period_ends_ = 0;
};

} // namespace queen::raft
