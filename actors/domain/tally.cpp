#include "actors/domain/tally.hpp"

namespace queen::domain {

reader_start reader_start_of(const std::optional<group_record>& subscription) {
  if (!subscription || subscription->mode == subscription_mode::all)
    return {};
  if (subscription->mode == subscription_mode::from_new)
    return {subscription->mode, subscription->since_index, 0};
  return {subscription->mode, 0, subscription->from};
}

std::optional<size_t> queue_tally::find_reader(std::string_view group) const {
  for (size_t reader = 0; reader < readers.size(); ++reader)
    if (readers[reader].group == group)
      return reader;
  return std::nullopt;
}

void queue_tally::add(const partition_row& row, int sign) {
  const auto count = [sign](uint64_t& sum, uint64_t value) {
    sum = sign > 0 ? sum + value : sum - value;
  };
  const auto count_backlog = [&](tally_sums& sums, offset_t first,
                                 job_status status) {
    count(sums.pending, row.next - first);
    count(sums.behind, first < row.next);
    count(sums.jobs[static_cast<size_t>(status)], row.log_start < row.next);
  };
  auto slowest_first = row.next, delivered = row.log_start;
  auto slowest_status = job_status::skipped;
  for (size_t reader = 0; reader < readers.size(); ++reader) {
    const auto mark = tallied_mark(row, reader);
    const auto first = first_pending(row, mark.consumed);
    const auto status = status_of_job(row, mark, false, 0);
    auto& sums = readers[reader].sums;
    count_backlog(sums, first, status);
    slowest_first = std::min(slowest_first, first);
    slowest_status = std::min(slowest_status, status);
    if (!mark.has_cursor)
      continue;
    count(sums.cursors, 1);
    count(sums.acked, mark.has_released || mark.consumed > row.log_start);
    count(sums.leases, mark.has_lease);
    count(slowest.leases, mark.has_lease);
    delivered = std::max({delivered, mark.consumed, mark.delivered});
  }
  count_backlog(slowest, slowest_first, slowest_status);
  count(partitions, 1);
  count(retained, row.next - row.log_start);
  count(removed, row.log_start);
  count(unread, row.next - first_pending(row, delivered));
}

tally_entries entries_of(const queue_tally& tally, const partition_row& row) {
  tally_entries out;
  if (row.log_start == row.next)
    return out;
  for (size_t reader = 0; reader < tally.readers.size(); ++reader) {
    const auto mark = tallied_mark(row, reader);
    const auto status = status_of_job(row, mark, false, 0);
    if (!is_finished(status))
      out.push_back({status_section(reader, status), mark.pending_since});
    else if (tally.queue.options.unordered && status != job_status::skipped)
      out.push_back({status_section(reader, status), row.last_at});
    if (status == job_status::retrying)
      out.push_back({delay_section(reader), mark.held_until});
  }
  return out;
}

} // namespace queen::domain
