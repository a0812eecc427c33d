// A store in front of another: the newest rows wait in memory, where a row that
// changes with every call is overwritten, and go below some thousand at a time,
// in the order of their keys. A busy partition's cursor costs RocksDB one row
// where it cost hundreds.
//
// What waits is as durable as RocksDB's own memtables: not at all until
// flush(). Whole batches wait, so what a crash leaves is the state after one of
// them.
//
// Behind the buffer is a cache of small rows and absent keys, so that apply
// does not repeat the reads of a vote.

#pragma once

#include "persistence/store/cached_reads.hpp"
#include "persistence/store/flush_size.hpp"
#include "persistence/store/index_floors.hpp"
#include "persistence/store/key_filter.hpp"
#include "persistence/store/overlay_cursor.hpp"
#include "persistence/store/range_sizes.hpp"
#include "persistence/store/read_cache.hpp"
#include "persistence/store/row_table.hpp"
#include "persistence/store/schedulable_mutex.hpp"
#include "persistence/store/scrubbable.hpp"
#include "persistence/store/short_lived_keys.hpp"
#include "persistence/store/store.hpp"

namespace queen::persistence {

class write_behind final : public store,
                           public cached_reads,
                           public range_sizes,
                           public flush_size,
                           public scrubbable,
                           public key_slices {
public:
  /// Past `waiting_bytes` it asks to be settled. Past some times as many a
  /// write does that by itself, so that memory is bounded.
  ///
  /// Up to `cached_bytes` of the rows whose keys begin with a letter of
  /// `cached_tables` are found without asking `below`. Rows of the
  /// `short_lived_tables` that come and go while they wait leave no trace
  /// there. With `filtered_tables`, a third of `cached_bytes` goes to a
  /// key_filter, which the first `drain` starts to build.
  write_behind(std::unique_ptr<store> below, size_t waiting_bytes,
               size_t cached_bytes = 0, std::string cached_tables = {},
               std::string_view short_lived_tables = {},
               std::string_view filtered_tables = {});

  std::unique_ptr<write_batch> new_batch() const override;
  result<void> write(write_batch& batch) override;
  std::optional<std::string> get(std::string_view key) const override;
  bool get_into(std::string_view key, row_buffer& out) const override;
  cache_result get_cached(std::string_view key, row_buffer& out) const override;
  std::optional<shared_row> read(std::string_view key) const override;
  /// Drains the buffer only if it has many rows between the bounds.
  std::unique_ptr<cursor> scan(std::string_view lower,
                               std::string_view upper) const override;
  std::unique_ptr<cursor> scan_index(std::string_view prefix,
                                     std::string_view upper) const override;
  std::vector<stored_key> list_keys(std::string_view lower,
                                    std::string_view upper,
                                    size_t limit) const override;
  /// Ends at the first buffered row, and so may list nothing.
  std::optional<key_slice> try_list_slice(std::string_view lower,
                                          std::string_view upper,
                                          size_t limit) const override;
  void reclaim(const erased_range& erased) override { below_->reclaim(erased); }
  /// Without what waits, which is little.
  size_estimate estimate(std::string_view lower,
                         std::string_view upper) const override;
  result<void> scrub(const pacer& pace) const override;
  bool needs_drain() const override;
  result<void> drain() override;
  result<void> flush() override;
  result<std::optional<std::string>>
  confirm_recovery(bool log_covers) override {
    return below_->confirm_recovery(log_covers);
  }
  result<void> verify() override { return below_->verify(); }
  result<void> checkpoint(const std::string& directory) override;
  result<void> replace_by(const std::string& directory) override;
  sizes size() const override;
  uint64_t flush_bytes() const override;
  void on_read_failure(read_failure_handler handler) override {
    below_->on_read_failure(handler);
    store::on_read_failure(std::move(handler));
  }
  /// For tests of interleavings.
  void set_scheduler(thread_scheduler* scheduler) {
    sending_.set_scheduler(scheduler);
    guard_.set_scheduler(scheduler);
  }

private:
  /// Empty if there are too many to copy. Requires `guard_`.
  std::optional<row_overlay> buffered_rows(std::string_view lower,
                                           std::string_view upper) const;
  /// Null if it needs `sending_`, and `alone` does not hold that.
  std::unique_ptr<cursor> try_scan(std::string_view lower,
                                   std::string_view upper, bool is_index,
                                   bool alone) const;
  result<void> build_filter();
  result<void> send_down() const;
  /// The same, for who has `sending_` already.
  result<void> send_down_alone() const;
  /// Empties `leaving_`, unless the write fails. Requires `sending_`.
  result<void> write_leaving() const;
  /// Records that the row is about to be written below. Returns false if that
  /// would change nothing. Requires `sending_` and `guard_`.
  bool admit(const buffered_row& row) const;
  result<void> write_below(const std::vector<row_change>& all);
  /// Runs `change`, which bypasses the buffer. `invalidate` first removes what
  /// it affects from the cache, so that readers see it all at once.
  template <class Invalidate, class Change>
  result<void> change_below(Invalidate invalidate, Change change);
  /// Requires `guard_`.
  cache_result find_in_memory(const hashed_key& key, row_buffer& out) const;
  /// Null: not among the newest. With `guard_` held.
  const buffered_row* newest(const hashed_key& key) const;

  const std::unique_ptr<store> below_;
  const size_t enough_bytes_;
  // Readers send down too. Taken before `guard_`, and held while rows are on
  // their way.
  mutable schedulable_mutex sending_;
  mutable schedulable_mutex guard_; // of what follows
  mutable std::unique_ptr<row_table> waiting_ = std::make_unique<row_table>();
  // For whoever has `sending_`: its memory is used again.
  mutable std::unique_ptr<write_batch> batch_;
  mutable std::vector<short_lived_keys> short_lived_; // requires `sending_`
  mutable index_floors floors_;                       // of the store below
  mutable key_filter filter_;                         // likewise
  // Still shown here until the store below shows them. Only who has `sending_`
  // changes it.
  mutable std::unique_ptr<row_table> leaving_ = std::make_unique<row_table>();
  // Matches the store below for every key that is not in `leaving_`.
  mutable read_cache cache_;
  mutable size_t bytes_since_drain_ = 0; // that scans and flushes sent below
  bool bypassing_ = false; // `change_below` is running: reads are not cached
  // How often rows began to go below: what a reader found there before may be
  // old by the time it could be remembered.
  mutable uint64_t sendings_ = 0;
};

} // namespace queen::persistence
