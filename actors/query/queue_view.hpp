// The depth and lag of one queue, for every route, metric and alert. The
// figures come from the queue's tally if it has one, and otherwise from a scan.

#pragma once

#include "actors/query/depth.hpp"
#include "actors/query/tally_view.hpp"

namespace queen::actors::queries {

/// A group's filter is applied to at most this many pending jobs.
inline constexpr uint64_t filtered_jobs_max = 10'000;

struct group_backlog {
  bool paused = false;
  uint64_t lag = 0;        // unconsumed messages
  uint64_t processing = 0; // of them, under a live lease
  int64_t lag_us = 0;      // the age of the oldest one
  /// How long the longest-waiting message has been due for delivery. Leased
  /// messages and delays that the queue's options ask for do not count.
  int64_t overdue_us = 0;
  uint64_t dead_letters = 0;
  bool approximate = false;
  int64_t late_us = 0; // what alerts measure: see `queries::overdue_us`
  uint64_t behind = 0, cursors = 0, leases = 0; // partitions
  bool has_acked = false;
  int64_t retrying_us = 0; // the largest `queries::retrying_us`
};

/// The same readers, as if they accepted every message.
queue_readers without_filters(queue_readers readers);

class queue_view {
public:
  /// The store and the queue must outlive the view.
  queue_view(const persistence::store& store, domain::time_us now,
             const domain::queue_record& queue)
    : queue_view(store, now, queue, readers_of(store, queue)) {}
  queue_view(const persistence::store& store, domain::time_us now,
             const domain::queue_record& queue, queue_readers readers);

  const queue_readers& readers() const { return readers_; }
  std::optional<domain::group_record>
  subscription(const std::string& group) const;

  /// The part of the tally that serves a query.
  struct tallied {
    const tally_view& view;
    std::optional<size_t> reader; // none: all of them
    bool approximate = false;     // a filter is not applied

    std::vector<size_t> readers() const;
  };
  /// None if the figures of this group, or of all groups, need a scan.
  std::optional<tallied>
  find_tally(const std::optional<std::string>& group) const;
  /// The same, for a caller that applies the filters itself.
  std::optional<tallied>
  find_unfiltered_tally(const std::optional<std::string>& group) const;

  /// Without `group`, of the slowest group in each partition.
  depth_totals
  totals(const std::optional<std::string>& group = std::nullopt) const;
  /// `range` bounds a scan, and `blocks_max` the messages that are read for
  /// their age.
  group_backlog backlog(const std::string& group, partition_range range = {},
                        size_t blocks_max = SIZE_MAX) const;

  /// Visits at least the group's pending positions whose oldest message was
  /// pushed at or before `horizon`. The visitor may lower that.
  void each_pending(const std::string& group, const domain::time_us& horizon,
                    const position_visitor& visit) const;
  /// With a tally: visits the `limit` positions that have waited longest and
  /// the newest one, among those with and among those without a retry delay.
  void sample_pending(const std::string& group, size_t limit,
                      const position_visitor& visit) const;

private:
  position_reader unfiltered_positions(const std::string& group) const;

  const persistence::store& store_;
  domain::time_us now_;
  const domain::queue_record& queue_;
  queue_readers readers_;
  std::optional<tally_view> tally_;
};

} // namespace queen::actors::queries
