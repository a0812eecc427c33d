// Creates a data directory from an archive, for a restore or a fork. As with a
// backup, the result is either complete or unbootable.

#pragma once

#include "actors/node/archive/replay_target.hpp"
#include "actors/node/backup/restore.hpp"

namespace queen::actors {

enum class restore_purpose : uint8_t {
  recovery,
  fork // releases the live leases, and marks the directory
};

/// Returns the last entry of each group. Errors: those of `restore` and of
/// `archive_replay::seek`.
result<std::vector<persistence::archive_position>>
restore_archive(const restore_wiring& wiring,
                const persistence::archive_catalog& catalog,
                const replay_bounds& bounds, restore_purpose purpose,
                const std::string& directory);

} // namespace queen::actors
