// Tells the operator what a restored node needs, and what it will do to its
// data once it starts.

#pragma once

#include "actors/domain/queue_options.hpp"
#include "actors/query/key_usage.hpp"
#include "config/scalars.hpp"

#include <map>

namespace queen::actors {

class restore_outlook {
public:
  /// Reads every payload if the store has ever used a key. Errors: damaged.
  result<void> add(const persistence::store& store,
                   domain::time_us restored_moment, domain::time_us now);
  std::vector<std::string> notices() const;

private:
  /// The keys of a namespace that had a TTL at the restored moment.
  struct expiring_keys {
    uint64_t expired = 0, remaining = 0;
    domain::time_us next_expiry = INT64_MAX;
  };

  /// Lists the queue if its window had a message at the restored moment.
  void add_dedup_window(const persistence::store& store,
                        const domain::queue_record& queue,
                        domain::time_us restored_moment);
  void count_expiring_keys(const persistence::store& store,
                           domain::time_us restored_moment,
                           domain::time_us now);
  void describe_expiring_keys(std::vector<std::string>& out) const;

  /// By tenant and namespace.
  std::map<std::pair<domain::uuid, std::string>, expiring_keys> expiring_;
  std::vector<std::string> dedup_windows_; // a notice for each queue
  queries::key_usage usage_;
  bool encrypts_all_ = true;
  uint64_t queues_with_retention_ = 0, overdue_timers_ = 0;
};

} // namespace queen::actors
