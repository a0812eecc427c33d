// One term of leadership: proposals, commits, reads, membership changes and the
// transfer to a successor. core.hpp documents the requests.

#pragma once

#include "raft/replicator.hpp"

namespace queen::raft {

/// After `ends`, the owner must step down.
enum class [[nodiscard]] tenure : uint8_t{continues, ends};

class leader_state {
public:
  /// Appends the term's first entry.
  explicit leader_state(replica& node);

  /// An entry of this term is committed, and with it all earlier ones.
  bool is_established() const {
    return node_.log.commit_index() >= replicator_.term_start();
  }
  /// The last tick by which a majority had responded.
  uint64_t quorum_heard_at() const;
  replicator& replication() { return replicator_; }
  const replicator& replication() const { return replicator_; }

  result<index_t> propose(std::shared_ptr<const std::string> payload);
  result<index_t> propose_members(members next);
  void read(uint64_t request) { reads_.push_back({request, 0, 0}); }
  result<void> transfer(node_id to);

  tenure tick();
  tenure on_response(node_id from, const append_response& response);
  void on_keep_alive(node_id from);
  tenure advance_commit();
  /// Sends what has become due since the last output.
  tenure send_pending();
  /// Call when stepping down.
  void fail_reads();

private:
  struct waiting_read {
    uint64_t request = 0;
    uint64_t round = 0; // 0: no round has been started for it
    index_t after = 0;
  };

  bool is_stuck_in_term();
  bool is_demoted() const;
  bool has_lease() const;
  void begin_reads();
  void finish_reads();
  tenure finish_transfer();

  replica& node_;
  replicator replicator_;
  uint64_t uncommitted_since_; // a tick; see is_stuck_in_term
  uint64_t heartbeat_at_;
  std::deque<waiting_read> reads_;
  node_id transfer_to_ = 0;
  bool transfer_sent_ = false;
  uint64_t transfer_until_ = 0;
  bool lease_over_ = false; // for the rest of the term
};

} // namespace queen::raft
