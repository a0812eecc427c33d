// Decides which dead letters a retry of dead jobs replays. A dead letter
// outlives its job's failure, because the job can run again without it.

#pragma once

#include "actors/dead_letter/dead_letter_search.hpp"
#include "actors/domain/replay_origin.hpp"

namespace queen::actors::queries {

/// Decodes a stored `replay_of`. Throws `read_failure` if it is corrupt.
domain::replay_origin origin_of_copy(std::string_view replay_of);

/// Whether the dead letter is still the last event of its job in its group:
/// nothing has run the job there since, and nothing is going to. A replay makes
/// this false for the job's other dead letters, so check again before each one.
bool is_current_failure(const persistence::store& store,
                        const domain::queue_record& queue,
                        const domain::dead_letter_row& letter);

/// Keeps the current failures. Unless the command names its jobs, it also drops
/// those whose job is not dead for the command's group, or across all groups.
void keep_dead_jobs(const persistence::store& store, domain::time_us now,
                    const domain::replay_dead_letters& command,
                    std::vector<found_dead_letter>& letters);

} // namespace queen::actors::queries
