// Decides which dead letters a retry of dead jobs replays. A dead letter
// outlives its job's status, because the job's id can be pushed again.

#pragma once

#include "actors/dead_letter/dead_letter_search.hpp"

namespace queen::actors::queries {

/// Drops a dead letter if its group has a newer message under the job's name.
/// Unless the command names its jobs, it also drops those whose job is not in
/// the list of dead jobs.
void keep_dead_jobs(const persistence::store& store, domain::time_us now,
                    const domain::replay_dead_letters& command,
                    std::vector<found_dead_letter>& letters);

} // namespace queen::actors::queries
