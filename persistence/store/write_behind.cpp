#include "persistence/store/write_behind.hpp"

#include "config/ensure.hpp"
#include "config/prefetch.hpp"
#include "persistence/store/memory_only_reads.hpp"
#include "persistence/store/read_cancellation.hpp"
#include "persistence/store/recorded_batch.hpp"

#include <algorithm>

namespace queen::persistence {

namespace {

// At this multiple of the drain threshold, the writer drains the buffer itself.
constexpr size_t overflow_factor = 4;

// A build takes about a third of the work of a drain, and more while reads
// search the store for absent keys.
size_t keys_to_list(size_t drained_bytes, size_t misses) {
  return 1 + std::clamp(8 * misses, drained_bytes / 512, drained_bytes / 64);
}

void add_row(write_batch& batch, const buffered_row& row) {
  row.erased ? batch.erase(row.key.bytes) : batch.put(row.key.bytes, row.value);
}

} // namespace

write_behind::write_behind(std::unique_ptr<store> backing, size_t drain_bytes,
                           size_t cached_bytes, std::string cached_tables,
                           std::string_view short_lived_tables,
                           std::string_view filtered_tables)
  : backing_(std::move(backing)), drain_bytes_(drain_bytes),
    short_lived_(short_lived_tables.begin(), short_lived_tables.end()),
    reads_(cached_bytes, std::move(cached_tables), filtered_tables) {}

std::unique_ptr<write_batch> write_behind::new_batch() const {
  return std::make_unique<recorded_batch>();
}

result<void> write_behind::write(write_batch& batch) {
  // Every batch comes from new_batch(), so the kind is known.
  auto& recorded = static_cast<recorded_batch&>(batch);
  auto& changes = recorded.operations();
  // Ranges are rare, and would have to hide rows of the backing store.
  if (std::any_of(changes.begin(), changes.end(), [](auto& change) {
        return change.type == row_change::kind::erase_range;
      })) {
    auto written = write_direct(changes);
    recorded.clear();
    return written;
  }
  bool overflows = false;
  {
    const std::lock_guard lock{mutex_};
    for (auto& change : changes)
      buffer_.write(std::move(change));
    overflows = buffer_.active_bytes() / overflow_factor > drain_bytes_;
  }
  recorded.clear();
  return overflows ? write_through() : result<void>{};
}

bool write_behind::admit(const buffered_row& row) const {
  for (auto& keys : short_lived_)
    if (!keys.admit(row))
      return false;
  return reads_.admit(row);
}

template <class Invalidate, class Change>
result<void> write_behind::bypass_buffer(Invalidate invalidate, Change change) {
  std::unique_lock lock{mutex_};
  ENSURE(buffer_.empty());
  reads_.begin_bypass();
  invalidate();
  lock.unlock();
  auto changed = change();
  lock.lock();
  reads_.end_bypass();
  return changed;
}

result<void>
write_behind::write_direct(const std::vector<row_change>& changes) {
  const std::lock_guard draining{drain_mutex_};
  TRY(write_through_locked());
  const auto direct = backing_->new_batch();
  const auto invalidate = [&] {
    for (const auto& change : changes) {
      reads_.invalidate(change);
      if (change.type == row_change::kind::erase_range) {
        direct->erase_range(change.key, change.value);
        continue;
      }
      const buffered_row row{change.key, change.value, nullptr,
                             change.erases()};
      if (admit(row))
        add_row(*direct, row);
    }
  };
  return bypass_buffer(invalidate, [&] { return backing_->write(*direct); });
}

result<void> write_behind::drain() {
  TRY(catch_read_failure([this] { return build_filter(); }));
  TRY(write_through());
  const std::lock_guard lock{mutex_};
  bytes_since_drain_ = 0;
  return {};
}

// Writes may continue during the listing, because they add their own keys.
result<void> write_behind::build_filter() {
  std::unique_lock draining{drain_mutex_};
  std::unique_lock lock{mutex_};
  reads_.filter().begin_build_if_due();
  draining.unlock();
  for (auto limit = keys_to_list(drain_bytes_, reads_.filter().take_misses());
       limit > 0;) {
    const auto slice = reads_.filter().next_slice();
    if (!slice)
      break;
    lock.unlock();
    const auto listed = backing_->list_slice(slice->lower, slice->upper, limit);
    lock.lock();
    reads_.filter().add_slice(*slice, listed);
    limit = listed.end == slice->upper ? limit - listed.keys.size() : 0;
  }
  return {};
}

result<void> write_behind::write_through() const {
  const std::lock_guard draining{drain_mutex_};
  return write_through_locked();
}

result<void> write_behind::write_through_locked() const {
  TRY(write_frozen()); // what a failed attempt has left
  {
    const std::lock_guard lock{mutex_};
    bytes_since_drain_ += buffer_.active_bytes();
    buffer_.freeze();
    reads_.begin_drain();
  }
  return write_frozen();
}

result<void> write_behind::write_frozen() const {
  if (buffer_.frozen().empty())
    return {};
  for (auto& keys : short_lived_)
    keys.refresh(*backing_);
  auto batch = batch_ ? std::move(batch_) : backing_->new_batch();
  const auto changes = buffer_.frozen().sorted();
  row_table::row_list admitted, erased;
  // A few at a time, so that readers do not wait for all of them.
  constexpr size_t rows_per_lock = 64;
  for (size_t first = 0; first < changes.size(); first += rows_per_lock) {
    admitted.clear();
    std::unique_lock lock{mutex_};
    for (auto i = first; i < std::min(first + rows_per_lock, changes.size());
         ++i) {
      const auto& row = *changes[i];
      // Rows in key order are scattered over the buffer.
      prefetch_bytes(changes[std::min(i + 8, changes.size() - 1)], 192);
      reads_.filter().prefetch(
        changes[std::min(i + 4, changes.size() - 1)]->key);
      if (admit(row))
        admitted.push_back(&row);
      reads_.update(row);
    }
    lock.unlock();
    for (const auto* row : admitted) {
      add_row(*batch, *row);
      if (row->erased)
        erased.push_back(row);
    }
  }
  const bool reusable = batch->bytes() <= 2 * drain_bytes_;
  TRY(backing_->write(*batch));
  if (reusable)
    batch_ = std::move(batch);
  for (auto& keys : short_lived_)
    for (const auto* row : erased)
      keys.written(*row);
  // The written table is freed after the unlock.
  auto written = std::make_unique<row_table>(changes.size());
  const std::lock_guard lock{mutex_};
  buffer_.release_frozen(written);
  return {};
}

std::optional<std::string> write_behind::get(std::string_view key) const {
  row_buffer row;
  return get_into(key, row) ? std::optional{row.take()} : std::nullopt;
}

cache_result write_behind::find_in_memory(const hashed_key& key,
                                          row_buffer& out) const {
  reads_.filter().prefetch(key);
  if (const auto* row = buffer_.find(key)) {
    out.append(row->value);
    return row->erased ? cache_result::absent : cache_result::found;
  }
  return reads_.find(key, out);
}

cache_result write_behind::get_cached(std::string_view bytes,
                                      row_buffer& out) const {
  read_cancellation::check();
  const hashed_key key{bytes};
  const std::lock_guard lock{mutex_};
  return find_in_memory(key, out);
}

bool write_behind::get_into(std::string_view bytes, row_buffer& out) const {
  read_cancellation::check();
  const hashed_key key{bytes};
  std::unique_lock lock{mutex_};
  if (const auto known = find_in_memory(key, out);
      known != cache_result::unknown)
    return known == cache_result::found;
  const auto ticket = reads_.begin_read();
  lock.unlock();
  memory_only_reads::check();
  const bool found = backing_->get_into(bytes, out);
  lock.lock();
  reads_.finish_read(ticket, key, found ? &out : nullptr);
  return found;
}

// For large rows, which the cache does not take.
std::optional<shared_row> write_behind::read(std::string_view key) const {
  read_cancellation::check();
  {
    const std::lock_guard lock{mutex_};
    if (const auto* row = buffer_.find(key))
      return row->share();
  }
  return backing_->read(key);
}

std::unique_ptr<cursor> write_behind::try_scan(std::string_view lower,
                                               std::string_view upper,
                                               bool is_index,
                                               bool has_drain_lock) const {
  std::unique_lock lock{mutex_};
  auto changes = buffer_.overlay(lower, upper);
  if (!changes) {
    if (!has_drain_lock)
      return nullptr;
    lock.unlock();
    if (auto written = write_through_locked(); !written)
      fail_read(written.reason());
    lock.lock();
    changes.emplace();
  }
  const auto floor = is_index ? reads_.floors().floor(lower) : std::string{};
  const auto from = is_index ? std::min<std::string_view>(floor, upper) : lower;
  const auto ticket = reads_.begin_read();
  lock.unlock();
  auto stored = backing_->scan(from, upper);
  // No row may reach the backing store between the seek and the new floor.
  std::optional<std::string_view> first;
  if (is_index && has_drain_lock) {
    stored->seek(from);
    first = stored->valid() ? stored->key() : upper;
  }
  lock.lock();
  if (first)
    reads_.floors().raise(lower, *first);
  // The stored rows must not be newer than the copies and the floor.
  const bool outdated = !reads_.is_current(ticket);
  lock.unlock();
  ENSURE(!(outdated && has_drain_lock));
  if (outdated && (is_index || !changes->empty()))
    return nullptr;
  return with_overlay(std::move(stored), std::move(*changes));
}

std::unique_ptr<cursor> write_behind::scan(std::string_view lower,
                                           std::string_view upper) const {
  if (auto rows = try_scan(lower, upper, false, false))
    return rows;
  const std::lock_guard draining{drain_mutex_};
  return try_scan(lower, upper, false, true);
}

std::unique_ptr<cursor> write_behind::scan_index(std::string_view prefix,
                                                 std::string_view upper) const {
  std::unique_lock draining{drain_mutex_, std::try_to_lock};
  if (auto rows = try_scan(prefix, upper, true, draining.owns_lock()))
    return rows;
  draining.lock();
  return try_scan(prefix, upper, true, true);
}

std::vector<stored_key> write_behind::list_keys(std::string_view lower,
                                                std::string_view upper,
                                                size_t limit) const {
  std::unique_lock lock{mutex_};
  const bool buffered = buffer_.first_key(lower, upper).has_value();
  lock.unlock();
  if (buffered)
    if (auto written = write_through(); !written)
      fail_read(written.reason());
  return backing_->list_keys(lower, upper, limit);
}

key_slice write_behind::list_slice(std::string_view lower,
                                   std::string_view upper, size_t limit) const {
  std::unique_lock lock{mutex_};
  const auto end = buffer_.first_key(lower, upper).value_or(std::string{upper});
  lock.unlock();
  return backing_->list_slice(lower, end, limit);
}

bool write_behind::needs_drain() const {
  const std::lock_guard lock{mutex_};
  // Only a drain builds the filter, however often others empty the buffer.
  return buffer_.active_bytes() +
           (reads_.filter().has_work() ? bytes_since_drain_ : 0) >
         drain_bytes_;
}

result<void> write_behind::flush() {
  TRY(write_through());
  return backing_->flush();
}

result<void> write_behind::flush_unlogged() {
  TRY(write_through());
  return backing_->flush_unlogged();
}

result<void> write_behind::checkpoint(const std::string& directory) {
  TRY(write_through());
  return backing_->checkpoint(directory);
}

result<void> write_behind::replace_by(const std::string& directory) {
  const std::lock_guard draining{drain_mutex_};
  TRY(write_through_locked());
  for (auto& keys : short_lived_)
    keys.invalidate();
  return bypass_buffer([this] { reads_.invalidate_all(); },
                       [&] { return backing_->replace_by(directory); });
}

uint64_t write_behind::flush_bytes() const {
  std::unique_lock lock{mutex_};
  const auto buffered = buffer_.bytes();
  lock.unlock();
  return buffered + backing_->flush_bytes();
}

store::sizes write_behind::size() const {
  auto all = backing_->size();
  const std::lock_guard lock{mutex_};
  all.memtable_bytes += buffer_.bytes();
  return all;
}

} // namespace queen::persistence
