// Tracks who leads the Raft group, and owns the sequencer while this node does.
// Use only inside the tenant group's activation.

#pragma once

#include "actors/tenant_group/sequencer.hpp"

namespace queen::actors {

error no_leader_error();

class leader_role {
public:
  leader_role(tenant_group_actor::pointer self, context_ptr base,
              domain::time_us event_retention_us);

  /// Returns false if that epoch has ended already.
  bool lead(const leading& start);
  void follow(const following& change);
  /// Discards all planned state and starts a new epoch. The reservations of a
  /// failed actor are unknown, so none can be kept.
  void restart();
  void resign();

  /// Executes a client's request, unless the disk is full, a member cannot read
  /// it, or its tenant lives elsewhere. `origin` is the node that forwarded it,
  /// or 0. Precondition: this node leads.
  void execute(request received, raft::node_id origin = 0);
  /// Returns the requests that have waited for a handover for a while to their
  /// routers, which send them again. Call on `resend_requests`.
  void release_overdue();

  /// Null unless this node leads.
  sequencer* current() const { return sequencer_.get(); }
  /// Null unless this node leads in that epoch.
  sequencer* in_epoch(uint64_t epoch) const {
    return sequencer_ && sequencer_->epoch() == epoch ? current() : nullptr;
  }
  raft::node_id leader() const { return leader_; } // 0: unknown
  int64_t leaderless_since_us() const { return leaderless_since_us_; }
  const std::shared_ptr<recent_transactions>& recent() const { return recent_; }

private:
  result<void> check_allowed(const domain::command& command) const;
  result<void> check_tenant(const domain::command& command,
                            raft::node_id origin) const;
  void release_held();
  bool awaits_handover(const domain::command& command) const;

  tenant_group_actor::pointer self_;
  context_ptr base_;
  domain::time_us event_retention_us_;
  std::unique_ptr<sequencer> sequencer_;
  std::vector<domain::reply_to> held_; // admission bounds their number
  int64_t held_since_us_ = 0;
  raft::node_id leader_ = 0;
  int64_t leaderless_since_us_; // steady clock
  uint64_t last_ended_epoch_ = 0;
  std::shared_ptr<recent_transactions> recent_ =
    std::make_shared<recent_transactions>();
};

} // namespace queen::actors
