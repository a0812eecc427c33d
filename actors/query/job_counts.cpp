// Counts jobs by status: see job_list.hpp.

#include "actors/query/job_list.hpp"
#include "persistence/store/range_sizes.hpp"

namespace queen::actors::queries {

using namespace domain;

namespace {

uint64_t& count_of(job_totals& totals, job_status status) {
  return totals.by_status[static_cast<size_t>(status)];
}

/// Adds the partitions whose retry delay ends in [from, until]. Returns false
/// if there are too many.
bool collect_delays(const job_selection& selection,
                    const queue_view::tallied& source, time_us from,
                    time_us until, std::set<partition_id>& out) {
  out.clear();
  for (const auto reader : source.readers())
    for (section_cursor rows{selection.store,
                             selection.queue.id,
                             delay_section(reader),
                             {from, 0},
                             until};
         rows.valid(); rows.next()) {
      if (out.size() == examined_jobs_max)
        return false;
      out.insert(rows.current().second);
    }
  return true;
}

// The tally knows neither leases nor the time. Usually few delays have ended,
// or, after an outage, few have not; only those and the leased jobs are read.
job_totals count_tallied(const job_selection& selection,
                         const queue_view::tallied& source) {
  job_totals out{source.view.sums(source.reader).jobs, source.approximate};
  std::set<partition_id> exceptions, running_delays;
  time_us assumed_time = 0;
  if (!collect_delays(selection, source, 0, selection.now, exceptions)) {
    if (collect_delays(selection, source, selection.now + 1, INT64_MAX,
                       running_delays)) {
      exceptions = std::move(running_delays);
      assumed_time = INT64_MAX;
      count_of(out, job_status::waiting) +=
        std::exchange(count_of(out, job_status::retrying), 0);
    } else {
      out.approximate = true;
    }
  }
  const auto& leases = source.view.leases();
  for (const auto& [partition, leased] : leases)
    exceptions.insert(partition);
  const auto readers = source.readers();
  row_finder<partition_row> rows{selection.store,
                                 key::partitions_of(selection.queue.id)};
  for (const auto partition : exceptions) {
    const auto row = rows.find(key::partition(selection.queue.id, partition));
    if (!row || row->log_start == row->next)
      continue;
    const auto lease = leases.find(partition);
    auto assumed = job_status::skipped, actual = job_status::skipped;
    for (const auto reader : readers) {
      const auto mark = tallied_mark(*row, reader);
      const bool leased =
        lease != leases.end() && lease->second.messages.contains(reader);
      assumed =
        std::min(assumed, status_of_job(*row, mark, false, assumed_time));
      actual =
        std::min(actual, status_of_job(*row, mark, leased, selection.now));
    }
    if (count_of(out, assumed) != 0) {
      --count_of(out, assumed);
      ++count_of(out, actual);
    }
  }
  return out;
}

// A filter can change the status only of jobs that the tally counts as pending.
job_totals count_filtered(const job_selection& selection,
                          const queue_view::tallied& source) {
  job_totals out{source.view.sums(source.reader).jobs};
  std::set<partition_id> pending;
  for (const auto status : {job_status::retrying, job_status::waiting}) {
    count_of(out, status) = 0;
    for (const auto reader : source.readers())
      for (section_cursor rows{selection.store, selection.queue.id,
                               status_section(reader, status)};
           rows.valid(); rows.next())
        pending.insert(rows.current().second);
  }
  job_reader job{selection.store, selection.now, selection.queue,
                 selection.readers()};
  for (const auto partition : pending)
    if (job.load(partition))
      ++count_of(out, job.status());
  return out;
}

job_totals count_scanned(const job_selection& selection) {
  job_totals out;
  job_reader job{selection.store, selection.now, selection.queue,
                 selection.readers()};
  auto rows = scan_prefix(selection.store, selection.scanned_rows());
  do {
    // Names are in another order than rows, which are cheapest to read in
    // theirs.
    std::set<partition_id> slice;
    for (; rows->valid() && slice.size() < examined_jobs_max; rows->next())
      slice.insert(selection.partition_at(*rows));
    for (const auto partition : slice)
      if (job.load(partition) && selection.selects(job))
        ++count_of(out, job.status());
  } while (rows->valid() && !selection.partition);
  out.approximate = rows->valid();
  return out;
}

/// Adds the selected timers under `prefix`, except those under `counted`.
void count_timers(const job_selection& selection, const std::string& prefix,
                  std::optional<std::string_view> counted, job_totals& out) {
  uint64_t count = 0;
  constexpr size_t timers_max = 10'000, bytes_max = 16 << 20;
  uint64_t bytes = 0;
  auto rows = scan_prefix(selection.store, prefix);
  for (size_t read = 0; rows->valid() && read < timers_max && bytes < bytes_max;
       ++read, rows->next()) {
    bytes += rows->key().size() + rows->value().size();
    if (counted && rows->key().starts_with(*counted))
      continue;
    count +=
      !selection.partition ||
      stored_row<timer_record>(rows->value()).partition == *selection.partition;
  }
  if (rows->valid() && bytes != 0) {
    out.approximate = true;
    const auto total = extrapolate_bytes(
      selection.store, prefix, key::prefix_end(prefix), rows->key(), bytes);
    count = count * total / bytes;
  }
  count_of(out, job_status::scheduled) += count;
}

void count_scheduled(const job_selection& selection, job_totals& out) {
  const auto prefixed = selection.prefixed_timer_rows();
  count_timers(selection, prefixed, std::nullopt, out);
  if (selection.partition)
    count_timers(selection, selection.timer_rows(), prefixed, out);
}

} // namespace

job_totals count_jobs(const job_selection& selection) {
  const auto source = selection.view.find_unfiltered_tally(selection.group);
  job_totals out;
  if (!source || selection.partition)
    out = count_scanned(selection);
  else if (source->approximate &&
           source->view.sums(source->reader).behind <= filtered_jobs_max)
    out = count_filtered(selection, *source);
  else
    out = count_tallied(selection, *source);
  count_scheduled(selection, out);
  return out;
}

} // namespace queen::actors::queries
