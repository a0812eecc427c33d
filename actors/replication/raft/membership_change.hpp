// Carries out an operator's membership request on the leader, one voter at a
// time: each step is proposed once the previous one has committed. Part of the
// Raft actor, on its thread.

#pragma once

#include "actors/protocol/vote_messages.hpp"
#include "actors/replication/raft/members_plan.hpp"
#include "actors/replication/raft/raft_actor.hpp"

#include <optional>
#include <set>

namespace queen::actors {

class membership_change {
public:
  explicit membership_change(const raft_wiring& wiring)
    : wiring_(wiring), core_(*wiring.core) {}

  /// Accepts a request. While another is in progress, it replies at once and
  /// returns false.
  bool begin(membership_request request);
  /// Proposes the next step, or replies if the request is complete or has
  /// failed. `delivered` is the last committed index that the actor has seen.
  void advance(raft::index_t delivered);
  /// The member has responded to this leader.
  void on_response(raft::node_id member);
  /// This node no longer leads. Dropping the request completes it with `retry`.
  void abandon() { request_.reset(); }

private:
  raft::members members() const;
  bool may_wait();
  bool awaits_demoted_voter(const members_facts& facts);
  members_facts current_facts() const;
  std::set<raft::node_id> followers_with(fitness state) const;
  void warn_of_overridden_address(const domain::change_members& command) const;

  const raft_wiring& wiring_;
  raft::core& core_;
  std::optional<membership_request> request_;
  raft::index_t committed_at_begin_ = 0;
  raft::index_t proposed_at_ = 0;       // the index of the last step
  raft::node_id demoted_ = 0;           // must store that step; 0: none
  std::optional<int64_t> wait_ends_us_; // for the current step
  std::set<raft::node_id> responded_;   // since the request arrived
};

} // namespace queen::actors
