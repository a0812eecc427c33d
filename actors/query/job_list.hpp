// A page of a queue's jobs, and their counts by status. With a tally, neither
// costs more for a larger backlog.

#pragma once

#include "actors/query/jobs.hpp"
#include "actors/query/queue_view.hpp"

namespace queen::actors::queries {

/// The jobs that one page or one count reads without an index.
inline constexpr size_t examined_jobs_max = 1024;

/// The jobs that a request is about. The references must outlive it.
struct job_selection {
  const persistence::store& store;
  domain::time_us now;
  const domain::queue_record& queue;
  const queue_view& view;
  std::optional<std::string> group;     // absent: the status across all groups
  std::optional<std::string> partition; // as the producer named it

  queue_readers readers() const {
    return group && !view.readers().empty()
             ? queue_readers{{*group, view.subscription(*group)}}
             : view.readers();
  }
  /// Every selected job's name starts with this, except a timer's chosen key.
  std::string name_prefix() const {
    return partition ? domain::job_partition(*partition, {}) : "";
  }
  /// The prefixes of the rows that list the jobs without a tally, and their
  /// timers.
  std::string scanned_rows() const;
  std::string timer_rows() const;
  /// Those of `timer_rows` whose key starts with `name_prefix`.
  std::string prefixed_timer_rows() const;
  domain::partition_id partition_at(const persistence::cursor& scanned) const;
  /// For a loaded job whose name has that prefix.
  bool selects(const job_reader& job) const;
};

struct job_totals {
  domain::job_counts by_status = {};
  bool approximate = false;
};
job_totals count_jobs(const job_selection& selection);

struct job_page_request {
  std::optional<domain::job_status> status;
  size_t limit = 100;
  std::string from; // `next` of the previous page
};
struct job_page {
  std::vector<domain::job_view> jobs;
  std::string next; // binary; empty on the last page
};
/// A page that is not the last may be short. Errors: bad_request, for `from`.
result<job_page> list_jobs(const job_selection& selection,
                           const job_page_request& request);

} // namespace queen::actors::queries
