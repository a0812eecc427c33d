// The meta rows that tell whether a cluster was founded on empty directories,
// and how long it has had data.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/format_level.hpp"

namespace queen::actors::founding {

/// Entries of a lower format level write neither row.
inline constexpr format_level recorded_level = 10;

/// The stamp of a Raft group's first write.
inline constexpr const char* first_write_row = "first_write_at";

/// Exists in Raft group 0 if the cluster got this id when it was founded, and
/// not from a restore or a forced recovery.
inline std::string founded_key(const domain::uuid& cluster) {
  return domain::key::meta("founded " + to_string(cluster));
}

} // namespace queen::actors::founding
