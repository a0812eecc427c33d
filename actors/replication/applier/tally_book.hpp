// The tallies of the queues that have one. All are kept in memory, and a
// modified one is written once per commit. A change of readers or options that
// cannot be accounted for at once makes a tally outdated; the janitor then
// starts it again.

#pragma once

#include "actors/domain/applied_entry.hpp"
#include "actors/domain/tally.hpp"
#include "actors/replication/applier/pending_rows.hpp"

#include <set>

namespace queen::actors {

class tally_book {
public:
  void load(const persistence::store& store);
  void write(pending_rows& rows, format_level level);

  /// Null if the queue has no tally. The result is written with the next
  /// commit.
  domain::queue_tally* modify(domain::queue_id queue);
  domain::queue_tally& replace(domain::queue_tally tally);
  /// Returns false if the queue had no tally.
  bool drop(domain::queue_id queue);

  // These add to `entry.queues_to_tally`.
  void on_queue(const domain::queue_record& queue, applied_entry& entry);
  void on_new_partition(domain::queue_id queue, applied_entry& entry);
  void on_subscription(const domain::change_group& change,
                       applied_entry& entry);
  void on_cursor(const domain::put_cursor& effect, applied_entry& entry);
  void outdate(domain::queue_id queue, applied_entry& entry);

private:
  std::map<domain::queue_id, domain::queue_tally> tallies_;
  std::set<domain::queue_id> changed_;
  /// Since this node started, for queues without a tally.
  std::map<domain::queue_id, uint64_t> new_partitions_;
};

} // namespace queen::actors
