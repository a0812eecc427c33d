// Tells apart the histories that one cluster has written to an archive. A node
// whose volume was rolled back keeps its cluster id and reuses indexes, and
// cannot know that. Only reads. Blocks.
//
// Two recorded facts decide. An index, term and stamp identify an entry and all
// before it. And each base, and the files of each writer, lie on one history,
// because a writer's id lasts no longer than its process.

#pragma once

#include "persistence/archive/archive_catalog.hpp"

namespace queen::persistence {

/// Whether no history can have both entries.
bool contradicts(const archive_position& a, const archive_position& b);

/// One catalog for each history, by descending last stamp. They share the files
/// from before their divergence. A single history is returned unchanged.
std::vector<archive_catalog> split_timelines(const archive_catalog& whole);

/// Errors: recovery_needed or format_newer, if a file that cannot be read may
/// hold another history of the group's entries up to `last_index`.
result<void> check_hidden_timelines(const archive_catalog& catalog,
                                    uint32_t group, uint64_t last_index);

} // namespace queen::persistence
