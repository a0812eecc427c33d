// A node that found nothing on its disk may be new. Or it has lost its disk, or
// the tail of its log, and with it entries that it acknowledged and votes that
// it cast; majorities that counted on it no longer hold (Alagappan et al.,
// "Protocol-Aware Recovery for Consensus-Based Storage"). So it neither leads
// nor votes, and acknowledges no entry, until one of these is true:
//
// - All other voters have reported empty logs, and its own is empty. Then there
//   was nothing to lose, and the group starts.
// - It has everything committed by a leader that has a majority without it.
// - It has reports from all other voters, and its own log is the newest.
//
// If all other voters have reported and another log is the newest, it votes
// only for that node, the source. A torn write was never acknowledged, so this
// also restarts a group in which every node lost power in the middle of a
// write. The newest log counts only if it must have all that was committed
// (recovery_source.hpp). Otherwise the group waits for an operator.
//
// Without a leader, healthy voters report their logs by their pre-votes, and
// recovering ones by `log_report`.

#pragma once

#include "raft/recovery_source.hpp"
#include "raft/replica.hpp"

namespace queen::raft {

class data_recovery {
public:
  /// Decides from the disk's contents whether the node must recover.
  data_recovery(replica& node, const restored& from);

  /// The node may have lost acknowledged entries, and neither votes nor counts
  /// for a majority yet.
  bool is_recovering() const { return node_.recovering; }
  /// Since it started, this node has known that the group had no entry yet.
  bool is_founder() const { return founder_; }
  /// The voters that such a node waits for, when there is no leader.
  std::set<node_id> unheard() const;
  /// Set while all voters have reported, and no log is known to be complete.
  const std::optional<recovery_block>& blocked() const { return blocked_; }
  /// What this node must announce to its peers.
  data_status data() const {
    return {node_.origin, set_aside_.value_or(log_position{}),
            node_.log.config().voters()};
  }

  /// The log names no other voter, so no other node can have led.
  bool is_sole_voter() const {
    return node_.log.config().lasting() &&
           node_.log.config().voters() ==
             std::set<node_id>{node_.settings.self};
  }

  /// A source that is elected by nodes that may not acknowledge its entries
  /// cannot commit, so those ignore it too.
  bool ignores_candidate(node_id id) const {
    return node_.recovering && (id != source_ || source_last_ == 0);
  }
  /// A leader must first show that it has a majority without this node.
  bool ignores_leader(node_id id) const {
    return node_.recovering && node_.now < mute_until_ && id != source_;
  }
  bool vote_is_unused(term_t term) const {
    return node_.recovering && term > std::max(others_term_, abstains_through_);
  }
  /// The last term that the source must skip to get this node's vote; 0: none.
  term_t abstains_through() const {
    return node_.recovering ? abstains_through_ : 0;
  }

  vote_request log_report() const;
  /// Call while recovering. Reports the log to the other voters when due.
  void tick();
  /// Returns true if the report has ended the recovery.
  [[nodiscard]] bool record_voter_log(node_id from, const vote_request& request,
                                      const data_status& data);
  void on_leader_heard(node_id leader);
  /// Call while recovering, which this may end. The log matches the leader's up
  /// to `matching`.
  index_t acknowledgeable_index(const append_request& request,
                                index_t matching);

private:
  std::set<node_id> awaited_voters() const;
  bool follows_source() const;
  void find_source();
  void await_vote_expiry();
  void recovered(node_id vote);

  replica& node_;
  bool founder_ = false;
  bool awaits_vote_expiry_ = false; // `mute_until_` allows for it
  term_t abstains_through_ = 0;     // no forgotten vote has a later term
  term_t restored_term_ = 0;
  std::optional<log_position> set_aside_; // until it has caught up
  std::optional<recovery_block> blocked_;
  uint64_t mute_until_ = 0;           // no responses to a leader before this
  uint64_t report_recovering_at_ = 0; // next time
  std::map<node_id, voter_log> voter_logs_; // since there was a leader
  // No other voter can have more that is committed; 0: not known.
  node_id source_ = 0;
  index_t source_last_ = 0; // of its log, when it was found
  term_t others_term_ = 0;  // another node may have led this term
  struct {
    term_t term = 0;
    index_t upto = 0; // 0: not known
  } missing_; // the entries that this node may have lost, according to that
              // term's leader
};

} // namespace queen::raft
