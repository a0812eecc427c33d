// Finds subscriptions whose source does not exist: a queue that was deleted or
// never created, or labels that no queue has. A consumer that waits for the
// source must not miss its first messages, so they are kept for a grace period,
// and for good if they record a start position, which no later pop could find.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

#include <functional>
#include <map>
#include <vector>

namespace queen::actors {

class unused_subscriptions {
public:
  struct subject {
    domain::uuid tenant;
    std::string name; // a queue name or encoded labels

    auto operator<=>(const subject&) const = default;
  };
  using predicate = std::function<bool(const subject&)>;

  static constexpr domain::time_us grace_us = 600ll * 1000000;

  explicit unused_subscriptions(const persistence::store& store)
    : store_(store) {}

  /// Checks the next `limit` subjects and returns those that have not been
  /// needed for the grace period.
  std::vector<subject> scan(domain::time_us now, int limit,
                            const predicate& needed);
  /// Whether the next scan starts from the beginning.
  bool at_start() const { return position_.empty(); }

private:
  const persistence::store& store_;
  std::string position_;
  std::map<subject, domain::time_us> unused_since_;
};

} // namespace queen::actors
