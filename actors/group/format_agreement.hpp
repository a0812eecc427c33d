// Up to which format level a raft group may go: every node tells the others
// what it reads, and a group writes only what all of its members read. Shared
// by all groups of the node; from any thread.

#pragma once

#include "actors/domain/ids.hpp"
#include "actors/group/clock_report.hpp"
#include "config/error.hpp"
#include "persistence/format_level.hpp"
#include "raft/membership.hpp"

#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>

namespace queen::actors {

/// What a node tells the others of itself whenever a connection begins, and
/// with every beat of it.
struct announcement {
  uint32_t reads = first_level; // the highest level that it reads
  uint32_t holds = 0;   // no group may go beyond this level; 0: it holds none
  domain::uuid cluster; // whose data it has; nil: not known
  std::string version;  // of queend
  clock_report clocks = {};
};
std::string encode(const announcement& what);
/// Never fails: what is missing has its default, as with a node of level 1,
/// which says nothing, and what a later version adds behind it is passed over.
announcement decode_announcement(std::string_view bytes);

class format_agreement {
public:
  format_agreement(raft::node_id self, announcement mine)
    : self_(self), told_{{self, std::move(mine)}} {}

  announcement mine() const;
  /// This node has learned which cluster its data belongs to.
  void name_cluster(const domain::uuid& id);

  void heard(raft::node_id from, announcement what);
  /// A new connection: the node may run another version now. What it reads is
  /// unknown until its next announcement.
  void reconnected(raft::node_id node);
  /// The members in force of one group.
  void know(uint32_t group, const raft::members& all);

  /// Errors: cluster_version, with what stands in the way; timeout, while a
  /// node has not announced what it reads.
  result<void> read_by(raft::node_id node, format_level level) const;
  result<void> read_by_members(uint32_t group, format_level level) const;
  /// The highest level that all of these read and no node holds back. None:
  /// one of them has not announced itself.
  std::optional<format_level> common_level(const raft::members& all) const;

private:
  bool is_known(raft::node_id node) const;
  result<void> check(raft::node_id node, format_level level) const;

  const raft::node_id self_;
  mutable std::mutex mutex_;
  std::map<raft::node_id, announcement> told_;
  std::set<raft::node_id> outdated_; // of `told_`, by a new connection
  std::map<uint32_t, raft::members> members_;
};

} // namespace queen::actors
