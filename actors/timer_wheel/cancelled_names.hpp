// Remembers for a while that a job's name was cancelled. The marks only let the
// leader report a job that returns: they block nothing, because a late repeat
// looks the same as a job that is deliberately pushed again.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors {

/// The mark of a cancellation, for `events::to_effect`. It lasts for the
/// queue's dedup window, and at least ten minutes.
domain::kv_op mark_cancelled_name(const persistence::store& store,
                                  const domain::uuid& tenant,
                                  const std::string& queue,
                                  std::string_view name);

/// Also true for the name that a repeated step gives to a cancelled job.
bool is_cancelled_name(const persistence::store& store,
                       const domain::uuid& tenant, std::string_view queue,
                       std::string_view name, domain::time_us now);

/// Whether a partition's name or a timer's key is the name of a job with that
/// transaction id.
bool names_job(std::string_view name, std::string_view transaction_id);

} // namespace queen::actors
