// Selects the jobs of a bulk cancellation, in pages of bounded cost.

#pragma once

#include "actors/domain/resources/jobs.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors::queries {

struct job_name_page {
  std::vector<std::string> names;
  std::string resume_at = {}; // empty after the last page
};

/// Filters never select a recurring timer. Errors: not_found; bad_request for
/// an ordered queue, an invalid `resume_at`, or a selected name that also
/// covers something that the filters exclude.
result<job_name_page> select_jobs_to_cancel(const persistence::store& store,
                                            domain::time_us now,
                                            const domain::cancel_jobs& command);

} // namespace queen::actors::queries
