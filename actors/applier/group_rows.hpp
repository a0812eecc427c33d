// Names of meta rows that say something of the raft group itself, for whoever
// makes another group's data of a copy.

#pragma once

namespace queen::actors {

inline constexpr const char* members_row = "members";
inline constexpr const char* level_row = "level";
inline constexpr const char* cluster_row = "cluster";
/// Where the versions of tenants' keys begin that have none yet; 0 without it.
inline constexpr const char* versions_from_row = "kv_versions_from";
inline constexpr const char* clock_lag_row = "clock_lag";

} // namespace queen::actors
