// Finds subscriptions whose source does not exist: a queue that was deleted or
// never created, or labels that no queue has. Any pop can name a new source, so
// only a limited number is kept for good, and the others for a grace period.
// Below format level 11, only those that record a start position are kept.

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

  /// The missing sources of a tenant that are kept for good.
  static constexpr size_t kept_sources_max = 10'000;

  explicit unused_subscriptions(const persistence::store& store,
                                size_t kept_max = kept_sources_max)
    : store_(store), kept_max_(kept_max) {}

  /// From format level 11 on.
  void keep_all() { keeps_all_ = true; }
  /// Whether the source is kept for good while the limit allows it.
  bool is_worth_keeping(const subject& source) const;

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
  bool keeps_all_ = false;
  domain::uuid counted_tenant_;
  size_t kept_ = 0; // of that tenant, in the current pass
  std::string position_;
  std::map<subject, domain::time_us> unused_since_;
};

} // namespace queen::actors
