// Tells the operator what a restored node needs, and what it will do to its
// data once it starts.

#pragma once

#include "actors/query/key_usage.hpp"
#include "config/scalars.hpp"

namespace queen::actors {

class restore_outlook {
public:
  /// Reads every payload if the store has ever used a key. Errors: damaged.
  result<void> add(const persistence::store& store, domain::time_us now);
  std::vector<std::string> notices() const;

private:
  queries::key_usage usage_;
  bool encrypts_all_ = true;
  uint64_t queues_with_retention_ = 0, overdue_timers_ = 0;
};

} // namespace queen::actors
