// A node's per-minute metrics, kept for 30 days in a store of their own. Hourly
// sums are computed on first use and cached, so reading a month costs about as
// much as reading a day. Thread-safe.

#pragma once

#include "net/metrics/period.hpp"
#include "persistence/store/store.hpp"

#include <condition_variable>
#include <mutex>

namespace queen::net {

class metrics_history {
public:
  static constexpr int64_t retention_minutes = int64_t{30} * 24 * 60;
  /// The number of rows stored per minute. The busiest queues and groups keep
  /// their names; the rest are summed into one unnamed row per tenant.
  static constexpr size_t rows_max = 1000;

  explicit metrics_history(std::unique_ptr<persistence::store> store)
    : store_(std::move(store)) {}

  /// Stores a completed minute, or a partial one at shutdown, and merges it
  /// with data already stored for that minute. Blocks on disk I/O.
  result<void> append(period minute);
  /// Announces an append that `finish_append` performs on another thread.
  /// Readers wait for it. Never blocks.
  void begin_append();
  result<void> finish_append(period minute);
  /// Returns the stored data of one minute.
  std::optional<period> minute(int64_t number) const;
  /// Returns the buckets of the window in which the node was running. `running`
  /// is the current minute, which is not stored yet.
  std::vector<period> read(const history_request& request,
                           const period& running) const;

private:
  std::optional<period> row(char table, int64_t number) const;
  std::optional<period> hour(int64_t number, int64_t running) const;

  mutable std::mutex writing_; // held during disk I/O
  mutable std::mutex mutex_;   // of `pending_appends_`
  mutable std::condition_variable appended_;
  size_t pending_appends_ = 0;
  std::unique_ptr<persistence::store> store_;
};

/// Keeps the `limit` busiest rows and sums the others per tenant.
void keep_busiest(usage_map& rows, size_t limit);

} // namespace queen::net
