// The positions of consumer groups in partitions, read from committed rows.
// Group lists, lag and depth are built on them. Any node can compute them
// without contacting the leader.

#pragma once

#include "actors/consumer_group/readers.hpp"
#include "actors/partition/group_filter.hpp"
#include "actors/query/queue_blocks.hpp"
#include "actors/query/row_finder.hpp"

#include <functional>
#include <map>

namespace queen::actors::queries {

/// One consumer group's position in one partition.
struct position {
  domain::partition_id partition = 0;
  std::string name;                     // of the partition
  domain::offset_t start = 0, next = 0; // the retained offsets
  domain::time_us last_at = 0;          // push time of the newest message
  domain::offset_t cancelled_end = 0;
  bool has_cursor = false;
  domain::cursor_record cursor; // without a cursor, holds the start offset
  bool leased = false;          // a batch is under a live lease
  uint64_t filtered_out = 0;    // unconsumed messages that the filter excludes
  domain::offset_t oldest = 0;  // the first pending message
  uint64_t leased_filtered_out = 0; // the same, within the leased batch
  /// The filter was not applied to every message, so `pending` may be too high.
  bool approximate = false;
  domain::reader_mark mark;
  /// Of its current message, if the partition has one.
  domain::job_status status = domain::job_status::waiting;

  /// The unconsumed messages, and those of them that are leased.
  uint64_t pending() const;
  uint64_t leased_messages() const;
};

using position_visitor = std::function<void(const position&)>;

/// Reads the positions of one group. The store and the queue must outlive it.
class position_reader {
public:
  position_reader(const persistence::store& store, domain::time_us now,
                  const domain::queue_record& queue, std::string group,
                  std::optional<domain::group_record> subscription);

  /// None if the partition does not exist.
  std::optional<position> at(domain::partition_id partition);
  position at(domain::partition_id partition, const domain::partition_row& row);

private:
  domain::time_us now_;
  const domain::queue_record& queue_;
  std::string group_;
  std::optional<domain::group_record> subscription_;
  group_filter filter_;
  row_finder<domain::partition_row> partitions_;
  row_finder<domain::cursor_record> cursors_;
  queue_blocks blocks_;
};

/// At most `limit` partitions, from the id `first` on.
struct partition_range {
  domain::partition_id first = 0;
  size_t limit = SIZE_MAX;
};

/// Visits the positions of `group` in a queue, ordered by partition id.
void each_position(const persistence::store& store, domain::time_us now,
                   const domain::queue_record& queue, const std::string& group,
                   const std::optional<domain::group_record>& subscription,

                   const position_visitor& visit, partition_range range = {});

/// Returns the age of the oldest pending message, or 0 if there is none.
int64_t lag_us(const persistence::store& store, domain::time_us now,
               domain::queue_id queue, const position& pos);

/// Returns how long the oldest pending message, of age `age_us`, has been
/// deliverable. A job's earlier attempts and its backoff do not count.
int64_t overdue_us(const domain::queue_options& options, domain::time_us now,
                   const position& pos, int64_t age_us);

/// The same for a job that has had a failed or postponed attempt, but including
/// its retries. Returns 0 for any other position.
int64_t retrying_us(const domain::queue_options& options, const position& pos,
                    int64_t age_us);

/// Returns for how long a group has retried a job and completed none, given its
/// largest `retrying_us`. It reads the newest 1,024 jobs that the group
/// received.
int64_t failing_us(const persistence::store& store, domain::time_us now,
                   domain::queue_id queue, const std::string& group,
                   int64_t longest_retry_us);

/// Returns a tenant's queues ordered by name.
std::vector<domain::queue_record> queues_of(const persistence::store& store,
                                            const domain::uuid& tenant);
std::optional<domain::queue_record> queue_named(const persistence::store& store,
                                                const domain::uuid& tenant,
                                                const std::string& name);

uint64_t count_dead_letters(const persistence::store& store,
                            domain::queue_id queue);

} // namespace queen::actors::queries
