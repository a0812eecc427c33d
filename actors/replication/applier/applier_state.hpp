// A Raft group's position in its log, and the atomic commit of applied entries.
// apply_effects.hpp turns the effects into rows.
//
// The applied index is written in the same batch as the entries' rows, so a
// replay from any earlier index gives the same state. The stored bytes do not
// depend on how many entries share a batch. Used by one thread at a time.

#pragma once

#include "actors/domain/meta_rows.hpp"
#include "actors/replication/applier/apply_batch.hpp"

namespace queen::actors {

/// The cluster id; nil until the entry that sets it has been applied.
result<domain::uuid> cluster_of(const persistence::store& store);

class applier_state {
public:
  // About what a busy group has in flight. The store caches the rows as well.
  static constexpr size_t default_head_capacity = 4096;

  struct position {
    uint64_t index = 0, term = 0;
    domain::time_us stamp = 0;
  };
  /// The last entry that a store has. From any thread.
  static result<position> stored_position(const persistence::store& store);

  explicit applier_state(persistence::store& store,
                         size_t head_capacity = default_head_capacity)
    : batch_(store, head_capacity) {}

  /// Call first, and again after a snapshot has replaced the store.
  result<void> load();

  uint64_t applied_index() const { return applied_.index; }
  uint64_t applied_term() const { return applied_.term; }
  /// The highest format level of any applied entry.
  format_level level() const { return batch_.level; }
  domain::time_us last_stamp() const { return applied_.stamp; }
  domain::time_us clock_lag_us() const { return batch_.clock_lag_us; }
  /// The latest wall time at which an entry got a stamp that was behind the
  /// wall clock; 0 if none did.
  domain::time_us lagged_write_at() const { return lagged_write_at_; }
  /// Above every id that an entry has used. A new leader continues from here.
  domain::queue_id next_queue_id() const { return batch_.queue_ids.next; }
  domain::partition_id next_partition_id() const {
    return batch_.partition_ids.next;
  }

  /// Adds a committed entry to the batch. Entries come in index order; one at
  /// or below the applied index does nothing. After an error the node must
  /// stop. `clock_offset_us` is from the header of its encoding.
  result<applied_entry> apply(uint64_t index, uint64_t term,
                              const domain::log_entry& entry,
                              int64_t clock_offset_us = 0);
  /// Applies a Raft no-op.
  void skip(uint64_t index, uint64_t term);
  /// Applies a membership entry (raft/membership.hpp).
  void put_members(uint64_t index, uint64_t term, std::string_view members);
  /// The last applied membership, if there was one.
  result<std::optional<std::string>> members();

  /// Writes the batch and the applied index atomically.
  result<void> commit();
  size_t pending_bytes() const { return batch_.rows.bytes(); }
  /// The number of large ranges that were erased since the last call.
  size_t take_bulk_erases() { return batch_.rows.take_bulk_erases(); }
  space_changes take_space_changes() { return std::exchange(batch_.space, {}); }

private:
  apply_batch batch_;
  position applied_;
  domain::time_us lagged_write_at_ = 0;
  uint64_t written_index_ = 0;
};

} // namespace queen::actors
