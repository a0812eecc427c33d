#include "persistence/store/rocks/rocks_read_ahead.hpp"

#include "persistence/store/rocks/rocks_read_check.hpp"

#include <algorithm>

namespace queen::persistence {

namespace {

// A window doubles while most of it is used. Otherwise a small one is tried
// again after many lookups. A trial searches every file, so each one that fails
// makes the next wait longer.
constexpr size_t window_rows_min = 4, window_rows_max = 64;
constexpr size_t lookups_between_trials = 256, trial_backoff_max = 8;
// The cost of a larger row is mostly its bytes.
constexpr size_t window_row_bytes_max = 4 << 10;
// A window stays within the table and the queue with which its keys begin.
constexpr size_t window_prefix_bytes = 9;

} // namespace

std::optional<shared_row> rocks_read_ahead::take(std::string_view key) {
  const std::lock_guard lock{mutex_};
  auto& rows = window_.rows;
  const auto found = std::partition_point(
    rows.begin(), rows.end(), [key](auto& row) { return row.first < key; });
  if (found == rows.end() || found->first != key || !found->second)
    return std::nullopt;
  ++window_.taken;
  if (window_.version == db_.GetLatestSequenceNumber())
    return std::exchange(found->second, std::nullopt);
  rows.erase(found + 1, rows.end()); // the next window starts here
  return std::nullopt;
}

void rocks_read_ahead::on_lookup(std::string_view key, size_t value_bytes) {
  std::unique_lock lock{mutex_};
  const auto rows = window_.rows.size();
  const bool continues =
    4 * window_.taken > 3 * rows && window_.rows.back().first <= key;
  if (value_bytes > window_row_bytes_max ||
      (!continues && ++lookups_ < lookups_between_trials * backoff_))
    return;
  backoff_ = continues ? 1 : std::min(backoff_ + 1, trial_backoff_max);
  lookups_ = window_.taken = 0;
  lock.unlock();
  auto next = read_after(key, std::clamp(continues ? 2 * rows : 0,
                                         window_rows_min, window_rows_max));
  lock.lock();
  std::swap(window_, next);
}

// An error only ends the window. A lookup reports it if the row is needed.
rocks_read_ahead::window rocks_read_ahead::read_after(std::string_view key,
                                                      size_t count) const {
  window out{db_.GetLatestSequenceNumber(), {}};
  out.rows.reserve(count);
  const auto upper = std::string{key.substr(0, window_prefix_bytes)} + '\xff';
  const rocksdb::Slice upper_slice{upper};
  rocksdb::ReadOptions options;
  options.iterate_upper_bound = &upper_slice;
  options.max_skippable_internal_keys = window_rows_max;
  const rocks_read_check reads;
  const std::unique_ptr<rocksdb::Iterator> rows{db_.NewIterator(options)};
  for (rows->Seek(std::string{key} + '\0');
       rows->Valid() && !reads.failed() &&
       rows->value().size() <= window_row_bytes_max;
       rows->Next()) {
    auto& [row_key, row] = out.rows.emplace_back();
    row_key.append(rows->key().ToStringView());
    row = shared_row::copy_of(rows->value().ToStringView());
    if (out.rows.size() == count)
      break;
  }
  return out;
}

} // namespace queen::persistence
