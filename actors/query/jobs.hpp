// Reads the jobs of an unordered queue from committed rows. A job is a
// partition that has a message, or a timer of the queue. In a queue without
// readers, a job's `groups` has one element, with an empty name.

#pragma once

#include "actors/query/positions.hpp"

#include <list>

namespace queen::actors::queries {

/// Errors: not_found; bad_request for an ordered queue.
result<domain::queue_record> job_queue_named(const persistence::store& store,
                                             const domain::uuid& tenant,
                                             const std::string& name);

domain::job_view scheduled_job(const domain::timer_record& timer,
                               const queue_readers& readers);

/// Describes jobs for some of their queue's readers. The store and the queue
/// must outlive it.
class job_reader {
public:
  job_reader(const persistence::store& store, domain::time_us now,
             const domain::queue_record& queue, const queue_readers& readers);

  /// Returns false if the partition holds no job. The others describe this one.
  bool load(domain::partition_id partition);
  const std::string& name() const { return row_.name; }
  domain::job_status status() const { return positions_[deciding_].status; }
  /// The first group that has that status.
  const std::string& deciding_group() const { return groups_[deciding_]; }
  /// Reads the message. None if retention has just erased it.
  std::optional<domain::job_view> view() const;

private:
  const persistence::store& store_;
  domain::time_us now_;
  domain::queue_id queue_;
  bool has_readers_;
  row_finder<domain::partition_row> partitions_;
  domain::partition_row row_;
  // These three are parallel.
  std::vector<std::string> groups_;
  std::list<position_reader> readers_;
  std::vector<position> positions_;
  size_t deciding_ = 0;
};

/// If a timer and a message have the same name, the message wins until it is
/// finished.
std::optional<domain::job_view> read_job(const persistence::store& store,
                                         domain::time_us now,
                                         const domain::queue_record& queue,
                                         const std::string& name);

domain::reply run(const persistence::store& store, domain::time_us now,
                  const domain::find_job& command);

} // namespace queen::actors::queries
