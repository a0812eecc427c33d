// Finds subscriptions whose source does not exist: a queue that was deleted or
// never created, or labels that no queue has. A consumer that waits for the
// source must not miss its first messages, so they are kept for a grace period,
// and for good if they record a start position, which no later pop could find.
// Any pop can name a new source, so only a limited number is kept for good.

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

  /// The missing sources of a tenant that keep their start positions.
  static constexpr size_t kept_sources_max = 10'000;

  explicit unused_subscriptions(const persistence::store& store,
                                size_t kept_max = kept_sources_max)
    : store_(store), kept_max_(kept_max) {}

  bool has_start_position(const subject& source) const;

  /// Checks the next `limit` subjects and returns those that have not been
  /// needed for the grace period.
  std::vector<subject> scan(domain::time_us now, int limit,
                            const predicate& needed);
  /// Whether the next scan starts from the beginning.
  bool at_start() const { return position_.empty(); }

private:
  /// Counts the source if it is kept for good.
  bool try_keep(const subject& source);

  const persistence::store& store_;
  size_t kept_max_;
  domain::uuid counted_tenant_;
  size_t kept_ = 0; // of that tenant, in the current pass
  std::string position_;
  std::map<subject, domain::time_us> unused_since_;
};

} // namespace queen::actors
