// A data directory as a release below the serving level left it: in each Raft
// group, a log that creates one queue and pushes messages to it. Its stores are
// empty, so the node replays these entries before it can raise the level.

#pragma once

#include "actors/domain/effects.hpp"
#include "persistence/disk/disk.hpp"
#include "persistence/format_level.hpp"
#include "tests/sim/checkers/history.hpp"

namespace queen::sim {

class world;

/// The index of each group's last old entry.
inline constexpr uint64_t old_entry_count = 6;

domain::log_entry old_entry(uint32_t group, uint64_t index, format_level level);
/// Every node gets the same log, for the same `level`.
result<void> write_old_data(persistence::disk& target, uint32_t groups,
                            format_level level);
/// Reads the old messages back. For after the faults.
complaints check_old_data(world& cluster);

} // namespace queen::sim
