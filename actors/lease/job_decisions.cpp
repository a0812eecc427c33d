#include "actors/lease/job_decisions.hpp"

#include "actors/domain/message_state.hpp"
#include "actors/domain/text.hpp"

namespace queen::actors {

using namespace domain;

job_outcome outcome_of_acks(const transaction& request, const item_list& items,
                            const std::vector<ack_result>& results) {
  for (size_t i = 0; i < results.size(); ++i) {
    const auto& ack = request.acks[items[i]];
    if (results[i].success &&
        (ack.status == ack_status::failed || ack.status == ack_status::dlq))
      return {job_status::dead, ack.error};
  }
  return {};
}

void record_job_end(const lease_state& lease, const job_outcome& outcome,
                    time_us now, std::vector<effect>& effects) {
  auto* put =
    effects.empty() ? nullptr : std::get_if<put_cursor>(&effects.back());
  if (!put)
    return;
  static const cursor_record no_cursor;
  const auto& before = lease.row() ? *lease.row() : no_cursor;
  auto& after = put->cursor;
  if (after.cursor < before.cursor)
    after.end.reset();
  if (after.cursor <= before.cursor)
    return;
  const auto error =
    outcome.error.empty() ? std::string_view{before.last_error} : outcome.error;
  after.end = job_end{
    outcome.status, now, before.redeliveries + (outcome.delivers ? 1 : 0),
    before.retries,
    std::string{error.substr(0, utf8_prefix_size(error, error_bytes_max))}};
}

std::vector<effect> plan_cancel(const lease_state& lease,
                                const partition_row& partition, offset_t end,
                                time_us now) {
  std::vector<effect> out;
  const auto& cursor = lease.row();
  if (std::max(cursor ? cursor->cursor : 0, partition.first_deliverable()) >=
      end)
    return out;
  out.emplace_back(
    cancel_messages{lease.subject().queue, lease.subject().partition, end});
  if (cursor)
    out.emplace_back(lease.skip_to(end));
  record_job_end(lease, {job_status::cancelled}, now, out);
  return out;
}

std::vector<effect> plan_cancel_skipped(const lease_state& lease,
                                        const partition_row& partition,
                                        const queue_options& options,
                                        offset_t end, time_us now) {
  auto cursor = lease.row();
  if (!cursor || cursor->cursor != end ||
      partition.first_deliverable() >= end ||
      status_of(partition, mark_of(*cursor, options), end - 1, false, now) !=
        job_status::skipped)
    return {};
  cursor->end = job_end{job_status::cancelled, now, 0, 0, {}};
  const auto& [queue, id, group] = lease.subject();
  return {cancel_messages{queue, id, end},
          put_cursor{queue, id, group, std::move(*cursor), {}}};
}

// The end of the delay stays in the row, because lateness is measured from it.
std::vector<effect> plan_retry(const lease_state& lease,
                               const queue_options& options, time_us now) {
  auto cursor = lease.row();
  if (!cursor || held_until(*cursor, options) <= now)
    return {};
  cursor->held_until = now;
  cursor->held_since = 0;
  const auto& [queue, partition, group] = lease.subject();
  return {put_cursor{queue, partition, group, std::move(*cursor), {}}};
}

} // namespace queen::actors
