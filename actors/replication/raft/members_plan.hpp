// The way from the members that a raft group has to those that an operator
// wants, one voter at a time (thesis, section 4.1), and what stands in it.
// Pure: asked again after each step.

#pragma once

#include "actors/domain/commands.hpp"
#include "raft/core.hpp"

namespace queen::actors {

/// A learner that lacks more entries gets no vote yet.
inline constexpr raft::index_t promote_lag_max = 1000;

/// What the group's leader knows.
struct members_facts {
  raft::node_id self = 0;
  raft::members now;
  std::map<raft::node_id, raft::follower_status> followers;
  raft::index_t last_index = 0;
  /// With the addresses that were asked for when they were added; `now` has
  /// those under which they are reached.
  raft::members as_added = {};
  /// Who gets nothing, since its version may not read what the group writes.
  std::set<raft::node_id> older = {};
  /// The followers whose disks keep them from acknowledging entries.
  std::set<raft::node_id> stalled = {};
  /// A follower counts only if it has the entries up to here. Their number does
  /// not say whether it can store them.
  raft::index_t required_index = 0;
};

/// With an even number of voters, those that remain can commit the departure of
/// one without a majority of the former voters. If they then lose their disks,
/// only the log of the departed voter shows that the other logs are outdated.
/// So it leaves as a learner, which still gets the entry.
bool must_store_demotion(raft::node_id voter, const members_facts& facts);

/// The members to propose next; none: they are as wanted. Errors: bad_request,
/// not_found, no_quorum, last_voter, learner_behind, cluster_version.
result<std::optional<raft::members>>
next_members(const domain::change_members& wanted, const members_facts& facts);

} // namespace queen::actors
