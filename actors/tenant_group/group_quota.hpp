// Bounds the consumer groups that subscribe to one queue or label selector.
// Counting them takes a scan, so it keeps an upper bound for each source, and
// counts again only when that reaches the limit. Not thread-safe.

#pragma once

#include "actors/domain/ids.hpp"
#include "persistence/store/store.hpp"

#include <map>

namespace queen::actors {

class group_quota {
public:
  group_quota(const persistence::store& store, uint32_t limit)
    : store_(store), limit_(limit) {}

  /// Whether the group is subscribed, or may be; it is then counted.
  [[nodiscard]] bool admit(const domain::uuid& tenant,
                           const std::string& source, const std::string& group);
  /// Call when there may be fewer subscriptions than were counted.
  void invalidate() { ++generation_; }

private:
  struct source_count {
    uint32_t groups = 0;
    uint64_t generation = 0; // at the last scan
  };

  const persistence::store& store_;
  uint32_t limit_;
  uint64_t generation_ = 0;
  std::map<std::string, source_count> counts_; // by the prefix of their rows
};

} // namespace queen::actors
