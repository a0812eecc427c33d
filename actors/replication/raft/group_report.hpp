// Reports on a Raft group for operators: membership, inspection output and log
// messages. Pure.

#pragma once

#include "actors/domain/replies.hpp"
#include "actors/protocol/group_status.hpp"
#include "actors/replication/raft/raft_view.hpp"
#include "actors/runtime/inspection.hpp"
#include "raft/core.hpp"

#include <set>

namespace queen::actors {

/// Replaces the members' stored addresses with the configured ones, where there
/// are any.
raft::members with_addresses(raft::members members,
                             const raft::members& addresses);

/// `members` must have its current addresses.
domain::members_reply report_members(uint32_t group, raft::node_id self,
                                     const raft::core& core,
                                     const raft::members& members);

/// Fills in the fields that the core knows. `members` must have its current
/// addresses.
raft_view view_of(const raft::core& core, const raft::members& members,
                  int64_t tick_us);

/// Describes a Raft actor for inspection. The references must outlive it. Only
/// a leader knows its followers' progress.
class raft_inspector {
public:
  raft_inspector(raft::node_id self, const raft::core& core,
                 const raft::members& addresses, const group_status& status)
    : self_(self), core_(core), addresses_(addresses), status_(status) {}

  actor_status inspect(bool detailed) const;

private:
  inspection_fields
  member(raft::node_id id, const raft::member& info,
         const std::map<raft::node_id, raft::follower_status>& followers) const;

  raft::node_id self_;
  const raft::core& core_;
  const raft::members& addresses_;
  const group_status& status_;
};

/// Explains why this node ignores a leader, and what to do if the node has to
/// exit.
std::string report_log_divergence(uint32_t group,
                                  const raft::log_divergence& divergence);
/// Explains why the group elects no leader, and what an operator can do.
std::string report_recovery_block(uint32_t group,
                                  const raft::recovery_block& block);
/// `unheard` must not be empty.
std::string report_waiting_for_voters(uint32_t group,
                                      const std::set<raft::node_id>& unheard);

struct known_leader {
  raft::node_id id = 0; // 0: none
  raft::term_t term = 0;
};
/// Describes the change from the last reported leader. `is_voter` is about
/// `self`.
std::string report_leader(uint32_t group, raft::node_id self, bool is_voter,
                          const known_leader& before, const known_leader& now);

} // namespace queen::actors
