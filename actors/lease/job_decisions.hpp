// What a lease decides only in an unordered queue: how its job ended, a
// cancellation, and the early end of a retry delay. Pure.

#pragma once

#include "actors/domain/participants.hpp"
#include "actors/domain/rows.hpp"
#include "actors/lease/lease_state.hpp"

namespace queen::actors {

struct job_outcome {
  domain::job_status status = domain::job_status::completed;
  std::string_view error = {}; // empty: that of the previous attempt
  bool delivers = false;       // with autoAck, the delivery itself ends the job
};

/// What these acks make of the job if they finish it.
job_outcome outcome_of_acks(const domain::transaction& request,
                            const item_list& items,
                            const std::vector<domain::ack_result>& results);

/// Records the outcome in the lease's new cursor, if that passes a message.
void record_job_end(const lease_state& lease, const job_outcome& outcome,
                    domain::time_us now, std::vector<domain::effect>& effects);

/// No effects if the group has finished the messages below `end`. A group
/// without a cursor gets none, because that would make it a reader of the
/// queue.
std::vector<domain::effect> plan_cancel(const lease_state& lease,
                                        const domain::partition_row& partition,
                                        domain::offset_t end,
                                        domain::time_us now);

/// For a job that every group has skipped: the cancellation keeps it from later
/// groups. No effects unless this group's cursor has skipped to `end`.
std::vector<domain::effect>
plan_cancel_skipped(const lease_state& lease,
                    const domain::partition_row& partition,
                    const domain::queue_options& options, domain::offset_t end,
                    domain::time_us now);

/// No effects unless a retry delay is running.
std::vector<domain::effect> plan_retry(const lease_state& lease,
                                       const domain::queue_options& options,
                                       domain::time_us now);

} // namespace queen::actors
