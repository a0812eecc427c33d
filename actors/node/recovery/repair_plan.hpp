// Decides how corrupt data may be replaced, from what is still readable.

#pragma once

#include "raft/data_status.hpp"
#include "raft/membership.hpp"

#include <variant>

namespace queen::actors {

struct group_survey {
  /// The end of the node's log. Zero if it is unreadable, or if the node was
  /// still copying the group's data.
  raft::log_position end = {};
  raft::log_origin origin = raft::log_origin::unknown;
  /// The stored membership, or the configured one if that has never changed.
  /// Empty: unknown.
  raft::members members = {};
  /// The log has every entry from the first, up to the end of the store.
  bool log_covers_store = false;
  bool store_corrupt = false;
};

struct directory_survey {
  /// FORMAT and the log can be read whole.
  bool log_intact = false;
  std::string cluster = {}; // empty: unknown
  std::vector<group_survey> groups = {};
};

/// These stores are replayed from the node's own log.
struct rebuild_stores {
  std::vector<uint32_t> groups;
};
/// All data is replaced, once another member has shown that it holds it.
struct copy_from_peers {};
/// No other node can have a copy.
struct keep_and_stop {
  /// A rebuild is possible, but the settings list members that were removed.
  /// The only copy is not touched while they contradict the stored membership.
  bool settings_outdated = false;
};

using repair_plan =
  std::variant<rebuild_stores, copy_from_peers, keep_and_stop>;

/// `configured` is the membership in the settings; `listens` says whether peers
/// can reach the node at all.
repair_plan plan_repair(const directory_survey& survey, raft::node_id self,
                        const raft::members& configured, bool listens);

} // namespace queen::actors
