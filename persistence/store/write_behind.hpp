// A write buffer and a read cache in front of another store. Buffered rows are
// written through in large sorted batches, so RocksDB sees one version of a
// busy cursor instead of hundreds.
//
// Like a memtable, the buffer is not durable until flush(). It holds whole
// batches, so a crash leaves the state after one of them.

#pragma once

#include "persistence/store/buffer/read_path.hpp"
#include "persistence/store/buffer/schedulable_mutex.hpp"
#include "persistence/store/buffer/short_lived_keys.hpp"
#include "persistence/store/buffer/write_buffer.hpp"
#include "persistence/store/store.hpp"

namespace queen::persistence {

class write_behind final : public store {
public:
  /// Above `drain_bytes`, `needs_drain` is true. At a multiple of it a write
  /// drains the buffer itself, which bounds memory.
  ///
  /// A table is the first byte of its keys. Up to `cached_bytes` of the
  /// `cached_tables` are cached. Rows of the `short_lived_tables` that are
  /// erased while buffered leave no tombstone. With `filtered_tables`, a third
  /// of `cached_bytes` goes to a key_filter, which the first `drain` starts to
  /// build.
  write_behind(std::unique_ptr<store> backing, size_t drain_bytes,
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
  key_slice list_slice(std::string_view lower, std::string_view upper,
                       size_t limit) const override;
  void reclaim(const erased_range& erased) override {
    backing_->reclaim(erased);
  }
  result<void> purge() override { return backing_->purge(); }
  bool is_purged() const override { return backing_->is_purged(); }
  /// Excludes the buffer, which is small.
  std::optional<size_estimate> estimate(std::string_view lower,
                                        std::string_view upper) const override {
    return backing_->estimate(lower, upper).value_or(size_estimate{});
  }
  result<void> scrub(const pacer& pace) const override {
    return backing_->scrub(pace);
  }
  bool needs_drain() const override;
  result<void> drain() override;
  result<void> flush() override;
  result<void> flush_unlogged() override;
  result<std::optional<std::string>>
  confirm_recovery(bool log_covers) override {
    return backing_->confirm_recovery(log_covers);
  }
  result<void> verify() override { return backing_->verify(); }
  result<void> checkpoint(const std::string& directory) override;
  result<void> replace_by(const std::string& directory) override;
  sizes size() const override;
  uint64_t flush_bytes() const override;
  void on_read_failure(read_failure_handler handler) override {
    backing_->on_read_failure(handler);
    store::on_read_failure(std::move(handler));
  }
  /// For tests of interleavings.
  void set_scheduler(thread_scheduler* scheduler) {
    drain_mutex_.set_scheduler(scheduler);
    mutex_.set_scheduler(scheduler);
  }

private:
  /// Null if it needs `drain_mutex_` and the caller does not hold it.
  std::unique_ptr<cursor> try_scan(std::string_view lower,
                                   std::string_view upper, bool is_index,
                                   bool has_drain_lock) const;
  result<void> build_filter();
  result<void> write_through() const;
  result<void> write_direct(const std::vector<row_change>& changes);

  // These require `drain_mutex_`.
  result<void> write_through_locked() const;
  /// After a failure, the rows stay frozen for the next attempt.
  result<void> write_frozen() const;
  /// Runs `change` on the backing store. `invalidate` first removes what it
  /// affects from the cache, so that readers see it all at once.
  template <class Invalidate, class Change>
  result<void> bypass_buffer(Invalidate invalidate, Change change);
  /// See read_path::admit. Also requires `mutex_`.
  bool admit(const buffered_row& row) const;

  /// Requires `mutex_`.
  cache_result find_in_memory(const hashed_key& key, row_buffer& out) const;

  const std::unique_ptr<store> backing_;
  const size_t drain_bytes_;

  // Held during a write to the backing store, which a scan may cause too. Taken
  // before `mutex_`. Each guards the members that follow it.
  mutable schedulable_mutex drain_mutex_;
  mutable std::unique_ptr<write_batch> batch_; // kept for its memory
  mutable std::vector<short_lived_keys> short_lived_;

  mutable schedulable_mutex mutex_;
  mutable write_buffer buffer_;
  mutable read_path reads_;
  mutable size_t bytes_since_drain_ = 0; // written through by scans and flushes
};

} // namespace queen::persistence
