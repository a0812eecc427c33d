// A node's part in elections: its timeout, the votes that it grants, and those
// that it collects as a candidate (sections 3.4 and 9.6).

#pragma once

#include "raft/replica.hpp"

namespace queen::raft {

class election {
public:
  enum class kind : uint8_t { pre_vote, vote, transfer };
  enum class [[nodiscard]] outcome : uint8_t{open, won};

  explicit election(replica& node) : node_(node), random_(node.settings.seed) {
    await_leader();
  }

  bool is_candidate() const { return is_candidate_; }
  /// Whether the timeout has expired, now that `elapsed_ticks` have passed at
  /// once.
  bool has_timed_out(uint32_t elapsed_ticks) const;
  /// Restarts the election timeout.
  void await_leader();
  /// Campaigns after so many heartbeat intervals, and a random delay.
  void schedule_campaign(uint64_t heartbeats = 1);

  outcome campaign(kind type);
  outcome on_response(node_id from, const vote_response& response);
  /// `vote_is_unused`: the node has forgotten its vote, but cannot have elected
  /// another leader in the request's term.
  void on_request(node_id from, const vote_request& request,
                  bool vote_is_unused);
  void end_candidacy();

private:
  uint32_t random_timeout();
  void request_vote(node_id voter);
  void renew_expired_votes();
  bool up_to_date(const vote_request& request) const;
  bool is_majority(const std::set<node_id>& nodes) const;

  replica& node_;
  uint64_t random_;
  uint64_t campaign_at_ = 0;
  bool is_candidate_ = false;
  std::set<node_id> pre_votes_, votes_;      // of this term
  vote_request request_;                     // for `votes_`
  std::map<node_id, uint64_t> requested_at_; // by voter
};

} // namespace queen::raft
