// What the apply functions work on: the rows written since the last commit, the
// caches over them, and the context of the entry being applied. Used only by
// the applier's thread.

#pragma once

#include "actors/domain/applied_entry.hpp"
#include "actors/replication/applier/account_book.hpp"
#include "actors/replication/applier/change_index.hpp"
#include "actors/replication/applier/partition_heads.hpp"
#include "actors/replication/applier/pending_rows.hpp"
#include "actors/replication/applier/space_changes.hpp"
#include "actors/replication/applier/tally_book.hpp"

#include <map>

namespace queen::actors {

using partition_head = partition_heads::head;

/// The lowest id that no entry has used, stored in a meta row.
struct id_counter {
  const char* row_name;
  uint64_t next = 1;
  bool changed = false;

  void observe(uint64_t id) {
    changed = changed || id >= next;
    next = std::max(next, id + 1);
  }
};

struct apply_batch {
  apply_batch(persistence::store& store, size_t head_capacity)
    : rows(store), heads(head_capacity), changes(rows) {}
  apply_batch(const apply_batch&) = delete;
  apply_batch& operator=(const apply_batch&) = delete;

  /// Drops the caches and reads the meta rows.
  result<void> load();
  /// Adds the modified heads and counters, then writes the batch atomically.
  result<void> write();

  /// Null if the partition does not exist.
  result<partition_head*> find_head(domain::queue_id queue,
                                    domain::partition_id partition);
  /// Empty if the queue does not exist.
  result<std::optional<domain::queue_address>>
  find_queue(domain::queue_id queue) const;
  /// Moves a row within the expiry index. A time of 0 means no expiry.
  void move_expiry(std::string_view row_key, domain::time_us from,
                   domain::time_us to);
  /// Moves a partition within the retention index; 0 removes it.
  void move_retention(partition_head& head, domain::time_us to);

  pending_rows rows;
  partition_heads heads;
  change_index changes;
  account_book accounts;
  tally_book tallies;
  format_level level = first_level;
  domain::time_us clock_lag_us = 0;
  uint64_t newest_outcome_range = 0;
  id_counter queue_ids{"next_queue_id"};
  id_counter partition_ids{"next_partition_id"};
  space_changes space;
};

/// Maps the ids that a leader planned to those of queues or partitions that an
/// earlier entry has created under the same name.
class id_aliases {
public:
  void add(uint64_t planned, uint64_t actual) {
    if (planned != actual)
      aliases_.emplace(planned, actual);
  }
  uint64_t resolve(uint64_t planned) const;

private:
  std::map<uint64_t, uint64_t> aliases_;
};

/// Lives for one entry.
struct apply_context {
  apply_batch& batch;
  applied_entry& out; // has the entry's index and stamp, and collects results
  domain::time_us previous_stamp = 0; // the highest of all earlier entries
  id_aliases queues = {};
  id_aliases partitions = {};
  // The block of the last dead letter, which often holds the next one too.
  domain::block_ptr block = nullptr;
  domain::partition_id block_partition = 0;
};

} // namespace queen::actors
