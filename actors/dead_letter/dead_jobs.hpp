// Decides which dead letters a retry of dead jobs replays. A dead letter
// outlives its job's status, because the job's id can be pushed again.

#pragma once

#include "actors/dead_letter/dead_letter_search.hpp"

namespace queen::actors::queries {

/// Drops a dead letter if the job may have been pushed or scheduled again since
/// it failed, if a seek has returned it to its group, or if that group no
/// longer reads the queue. Keeps at most one per job and group.
/// Unless the command names its jobs, it also drops those whose job is not in
/// the list of dead jobs.
void keep_dead_jobs(const persistence::store& store, domain::time_us now,
                    const domain::replay_dead_letters& command,
                    std::vector<found_dead_letter>& letters);

} // namespace queen::actors::queries
