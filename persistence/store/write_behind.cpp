#include "persistence/store/write_behind.hpp"

#include "config/ensure.hpp"
#include "config/prefetch.hpp"
#include "persistence/store/memory_only_reads.hpp"
#include "persistence/store/read_cancellation.hpp"
#include "persistence/store/recorded_batch.hpp"

#include <algorithm>

namespace queen::persistence {

namespace {

// Of the bytes that are enough, before a writer has to wait for the store
// below.
constexpr size_t most = 4;
// A scan copies the buffered rows of its range, up to these limits.
constexpr size_t overlay_rows_max = 64, overlay_bytes_max = 64 << 10;

size_t filter_share(size_t cached_bytes, std::string_view tables) {
  return tables.empty() ? 0 : cached_bytes / 3;
}

// A build takes about a third of the work of a drain, and more while reads
// search the store for absent keys.
size_t keys_to_list(size_t drained_bytes, size_t misses) {
  return 1 + std::clamp(8 * misses, drained_bytes / 512, drained_bytes / 64);
}

void add_row(write_batch& batch, const buffered_row& row) {
  row.erased ? batch.erase(row.key.bytes) : batch.put(row.key.bytes, row.value);
}

} // namespace

write_behind::write_behind(std::unique_ptr<store> below, size_t waiting_bytes,
                           size_t cached_bytes, std::string cached_tables,
                           std::string_view short_lived_tables,
                           std::string_view filtered_tables)
  : below_(std::move(below)), enough_bytes_(waiting_bytes),
    short_lived_(short_lived_tables.begin(), short_lived_tables.end()),
    filter_(filter_share(cached_bytes, filtered_tables),
            std::string{filtered_tables}),
    cache_(cached_bytes - filter_share(cached_bytes, filtered_tables),
           std::move(cached_tables)) {}

std::unique_ptr<write_batch> write_behind::new_batch() const {
  return std::make_unique<recorded_batch>();
}

result<void> write_behind::write(write_batch& batch) {
  // Every batch comes from new_batch(), so the kind is known.
  auto& ours = static_cast<recorded_batch&>(batch);
  auto& all = ours.operations();
  // Ranges are rare, and would have to hide rows of the store below.
  if (std::any_of(all.begin(), all.end(), [](auto& o) {
        return o.type == row_change::kind::erase_range;
      })) {
    auto written = write_below(all);
    ours.clear();
    return written;
  }
  bool too_much = false;
  {
    const std::lock_guard lock{guard_};
    for (auto& change : all)
      waiting_->write(std::move(change));
    too_much = waiting_->bytes() / most > enough_bytes_;
  }
  ours.clear();
  return too_much ? send_down() : result<void>{};
}

bool write_behind::admit(const buffered_row& row) const {
  for (auto& keys : short_lived_)
    if (!keys.admit(row))
      return false;
  if (row.erased)
    return !cache_.is_absent(row.key);
  floors_.on_put(row.key.bytes);
  filter_.add(row.key);
  return true;
}

template <class Invalidate, class Change>
result<void> write_behind::change_below(Invalidate invalidate, Change change) {
  std::unique_lock lock{guard_};
  ENSURE(waiting_->empty() && leaving_->empty());
  bypassing_ = true;
  invalidate();
  lock.unlock();
  auto changed = change();
  lock.lock();
  bypassing_ = false;
  ++sendings_;
  return changed;
}

result<void> write_behind::write_below(const std::vector<row_change>& all) {
  const std::lock_guard alone{sending_};
  TRY(send_down_alone());
  const auto direct = below_->new_batch();
  const auto invalidate = [&] {
    for (const auto& change : all) {
      if (change.type == row_change::kind::erase_range) {
        cache_.erase_range(change.key, change.value);
        direct->erase_range(change.key, change.value);
        continue;
      }
      const buffered_row row{change.key, change.value, nullptr,
                             change.erases()};
      cache_.invalidate(row.key);
      if (admit(row))
        add_row(*direct, row);
    }
  };
  return change_below(invalidate, [&] { return below_->write(*direct); });
}

result<void> write_behind::drain() {
  TRY(catch_read_failure([this] { return build_filter(); }));
  TRY(send_down());
  const std::lock_guard lock{guard_};
  bytes_since_drain_ = 0;
  return {};
}

// Writes may continue during the listing, because they add their own keys.
result<void> write_behind::build_filter() {
  std::unique_lock alone{sending_};
  std::unique_lock lock{guard_};
  filter_.begin_build_if_due();
  alone.unlock();
  for (auto limit = keys_to_list(enough_bytes_, filter_.take_misses());
       limit > 0;) {
    const auto slice = filter_.next_slice();
    if (!slice)
      break;
    lock.unlock();
    const auto listed = list_slice(*below_, slice->lower, slice->upper, limit);
    lock.lock();
    filter_.add_slice(*slice, listed);
    limit = listed.end == slice->upper ? limit - listed.keys.size() : 0;
  }
  return {};
}

result<void> write_behind::send_down() const {
  const std::lock_guard alone{sending_};
  return send_down_alone();
}

result<void> write_behind::send_down_alone() const {
  TRY(write_leaving()); // what a failed attempt has left
  {
    const std::lock_guard lock{guard_};
    ENSURE(leaving_->empty());
    bytes_since_drain_ += waiting_->bytes();
    leaving_.swap(waiting_);
    ++sendings_;
  }
  return write_leaving();
}

result<void> write_behind::write_leaving() const {
  if (leaving_->empty())
    return {};
  for (auto& keys : short_lived_)
    keys.refresh(*below_);
  auto batch = batch_ ? std::move(batch_) : below_->new_batch();
  const auto changes = leaving_->sorted();
  row_table::row_list admitted, erased;
  // A few at a time, so that readers do not wait for all of them.
  constexpr size_t at_once = 64;
  for (size_t first = 0; first < changes.size(); first += at_once) {
    admitted.clear();
    std::unique_lock lock{guard_};
    for (auto i = first; i < std::min(first + at_once, changes.size()); ++i) {
      const auto& row = *changes[i];
      // Rows in key order are scattered over the buffer.
      prefetch_bytes(changes[std::min(i + 8, changes.size() - 1)], 192);
      filter_.prefetch(changes[std::min(i + 4, changes.size() - 1)]->key);
      if (admit(row))
        admitted.push_back(&row);
      row.erased ? cache_.erase(row.key) : cache_.put(row.key, row.value);
    }
    lock.unlock();
    for (const auto* row : admitted) {
      add_row(*batch, *row);
      if (row->erased)
        erased.push_back(row);
    }
  }
  const bool reusable = batch->bytes() <= 2 * enough_bytes_;
  TRY(below_->write(*batch));
  if (reusable)
    batch_ = std::move(batch);
  for (auto& keys : short_lived_)
    for (const auto* row : erased)
      keys.written(*row);
  // The written table is freed after the unlock.
  auto written = std::make_unique<row_table>(changes.size());
  const std::lock_guard lock{guard_};
  leaving_.swap(written);
  return {};
}

const buffered_row* write_behind::newest(const hashed_key& key) const {
  for (const auto* rows : {waiting_.get(), leaving_.get()})
    if (const auto* found = rows->find(key))
      return found;
  return nullptr;
}

std::optional<std::string> write_behind::get(std::string_view key) const {
  row_buffer row;
  return get_into(key, row) ? std::optional{row.take()} : std::nullopt;
}

cache_result write_behind::find_in_memory(const hashed_key& key,
                                          row_buffer& out) const {
  filter_.prefetch(key);
  if (const auto* row = newest(key)) {
    out.append(row->value);
    return row->erased ? cache_result::absent : cache_result::found;
  }
  if (filter_.excludes(key))
    return cache_result::absent;
  if (const auto found = cache_.find(key)) {
    out.append(*found);
    return cache_result::found;
  }
  return cache_.is_absent(key) ? cache_result::absent : cache_result::unknown;
}

cache_result write_behind::get_cached(std::string_view bytes,
                                      row_buffer& out) const {
  read_cancellation::check();
  const hashed_key key{bytes};
  const std::lock_guard lock{guard_};
  return find_in_memory(key, out);
}

bool write_behind::get_into(std::string_view bytes, row_buffer& out) const {
  read_cancellation::check();
  const hashed_key key{bytes};
  std::unique_lock lock{guard_};
  if (const auto known = find_in_memory(key, out);
      known != cache_result::unknown)
    return known == cache_result::found;
  const auto sendings = sendings_;
  lock.unlock();
  memory_only_reads::check();
  const bool found = below_->get_into(bytes, out);
  lock.lock();
  if (!found)
    filter_.count_miss(key);
  if (sendings == sendings_ && !bypassing_)
    found ? cache_.put(key, out) : cache_.mark_absent(key);
  return found;
}

// For large rows, which the cache does not take.
std::optional<shared_row> write_behind::read(std::string_view key) const {
  read_cancellation::check();
  {
    const std::lock_guard lock{guard_};
    if (const auto* row = newest(key))
      return row->share();
  }
  return below_->read(key);
}

std::optional<row_overlay>
write_behind::buffered_rows(std::string_view lower,
                            std::string_view upper) const {
  row_overlay out;
  size_t copied_bytes = 0;
  for (auto* table : {waiting_.get(), leaving_.get()})
    for (const auto* row : table->range(lower, upper, overlay_rows_max + 1)) {
      copied_bytes += row->owner ? 0 : row->value.size();
      if (out.size() == overlay_rows_max || copied_bytes > overlay_bytes_max)
        return std::nullopt;
      out.emplace(row->key.bytes, row->share());
    }
  return out;
}

std::unique_ptr<cursor> write_behind::try_scan(std::string_view lower,
                                               std::string_view upper,
                                               bool is_index,
                                               bool alone) const {
  std::unique_lock lock{guard_};
  auto changes = buffered_rows(lower, upper);
  if (!changes) {
    if (!alone)
      return nullptr;
    lock.unlock();
    if (auto sent = send_down_alone(); !sent)
      fail_read(sent.reason());
    lock.lock();
    changes.emplace();
  }
  const auto floor = is_index ? floors_.floor(lower) : std::string{};
  const auto from = is_index ? std::min<std::string_view>(floor, upper) : lower;
  const auto sendings = sendings_;
  lock.unlock();
  auto stored = below_->scan(from, upper);
  // No row may reach the store below between the seek and the new floor.
  std::optional<std::string_view> first;
  if (is_index && alone) {
    stored->seek(from);
    first = stored->valid() ? stored->key() : upper;
  }
  lock.lock();
  if (first)
    floors_.raise(lower, *first);
  // The stored rows must not be newer than the copies and the floor.
  const bool outdated = sendings != sendings_ || bypassing_;
  lock.unlock();
  ENSURE(!(outdated && alone));
  if (outdated && (is_index || !changes->empty()))
    return nullptr;
  return with_overlay(std::move(stored), std::move(*changes));
}

std::unique_ptr<cursor> write_behind::scan(std::string_view lower,
                                           std::string_view upper) const {
  if (auto rows = try_scan(lower, upper, false, false))
    return rows;
  const std::lock_guard alone{sending_};
  return try_scan(lower, upper, false, true);
}

std::unique_ptr<cursor> write_behind::scan_index(std::string_view prefix,
                                                 std::string_view upper) const {
  std::unique_lock alone{sending_, std::try_to_lock};
  if (auto rows = try_scan(prefix, upper, true, alone.owns_lock()))
    return rows;
  alone.lock();
  return try_scan(prefix, upper, true, true);
}

std::vector<stored_key> write_behind::list_keys(std::string_view lower,
                                                std::string_view upper,
                                                size_t limit) const {
  std::unique_lock lock{guard_};
  const bool buffered = !waiting_->range(lower, upper, 1).empty() ||
                        !leaving_->range(lower, upper, 1).empty();
  lock.unlock();
  if (buffered)
    if (auto sent = send_down(); !sent)
      fail_read(sent.reason());
  return below_->list_keys(lower, upper, limit);
}

std::optional<key_slice> write_behind::try_list_slice(std::string_view lower,
                                                      std::string_view upper,
                                                      size_t limit) const {
  std::string end{upper};
  std::unique_lock lock{guard_};
  for (auto* table : {waiting_.get(), leaving_.get()})
    for (const auto* row : table->range(lower, end, 1))
      end = row->key.bytes;
  lock.unlock();
  return list_slice(*below_, lower, end, limit);
}

size_estimate write_behind::estimate(std::string_view lower,
                                     std::string_view upper) const {
  auto below = dynamic_cast<const range_sizes*>(below_.get());
  return below ? below->estimate(lower, upper) : size_estimate{};
}

result<void> write_behind::scrub(const pacer& pace) const {
  auto below = dynamic_cast<const scrubbable*>(below_.get());
  return below ? below->scrub(pace) : result<void>{};
}

bool write_behind::needs_drain() const {
  const std::lock_guard lock{guard_};
  // Only a drain builds the filter, however often others empty the buffer.
  return waiting_->bytes() + (filter_.has_work() ? bytes_since_drain_ : 0) >
         enough_bytes_;
}

result<void> write_behind::flush() {
  TRY(send_down());
  return below_->flush();
}

result<void> write_behind::checkpoint(const std::string& directory) {
  TRY(send_down());
  return below_->checkpoint(directory);
}

result<void> write_behind::replace_by(const std::string& directory) {
  const std::lock_guard alone{sending_};
  TRY(send_down_alone());
  for (auto& keys : short_lived_)
    keys.invalidate();
  const auto invalidate = [this] {
    floors_.clear();
    filter_.invalidate();
    cache_.clear();
  };
  return change_below(invalidate,
                      [&] { return below_->replace_by(directory); });
}

uint64_t write_behind::flush_bytes() const {
  std::unique_lock lock{guard_};
  const auto buffered = waiting_->bytes() + leaving_->bytes();
  lock.unlock();
  return buffered + flush_bytes_of(*below_);
}

store::sizes write_behind::size() const {
  auto all = below_->size();
  const std::lock_guard lock{guard_};
  all.memtable_bytes += waiting_->bytes() + leaving_->bytes();
  return all;
}

} // namespace queen::persistence
