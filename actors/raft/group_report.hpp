// How a raft group stands, for whoever runs the node: its members, and the
// sentences that go to the log. Pure.

#pragma once

#include "actors/domain/replies.hpp"
#include "actors/group/group_status.hpp"
#include "actors/group/look.hpp"
#include "actors/raft/raft_view.hpp"
#include "raft/core.hpp"

#include <set>

namespace queen::actors {

/// The members with the addresses at which they are reached now, where those
/// are known: the log may name older ones.
raft::members with_addresses(raft::members all, const raft::members& reached);

/// `members`: with their addresses.
domain::members_reply report_members(uint32_t group, raft::node_id self,
                                     const raft::core& core,
                                     const raft::members& members);

/// What of a view the core knows. `members` as above.
raft_view view_of(const raft::core& core, const raft::members& members,
                  int64_t tick_us);

/// Answers for a group's raft actor when somebody looks at it. All must outlive
/// this. How far the others are only the leader knows.
class shown_raft {
public:
  shown_raft(raft::node_id self, const raft::core& core,
             const raft::members& reached, const group_status& status)
    : self_(self), core_(core), reached_(reached), status_(status) {}

  seen show(bool whole) const;

private:
  shown
  member(raft::node_id id, const raft::member& what,
         const std::map<raft::node_id, raft::follower_status>& known) const;

  raft::node_id self_;
  const raft::core& core_;
  const raft::members& reached_;
  const group_status& status_;
};

/// Why this node takes nothing from a leader, and what to do when it has to
/// end.
std::string report_other_history(uint32_t group,
                                 const raft::other_history& found);
error report_data_lost(uint32_t group);
/// `unheard`: not empty.
std::string report_beginning(uint32_t group,
                             const std::set<raft::node_id>& unheard);

struct known_leader {
  raft::node_id id = 0; // 0: none
  raft::term_t term = 0;
};
/// What has become of the leader that was told last.
std::string report_leader(uint32_t group, raft::node_id self,
                          const known_leader& before, const known_leader& now);

} // namespace queen::actors
