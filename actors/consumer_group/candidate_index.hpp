// The partitions that may have messages for a consumer group, ordered by when
// they became or become claimable. Pure.

#pragma once

#include "actors/domain/ids.hpp"
#include "config/ensure.hpp"

#include <map>
#include <set>

namespace queen::actors {

class candidate_index {
public:
  enum class status : uint8_t { ready, claiming, leased, delayed };
  struct hint {
    status state = status::claiming;     // only `set` changes this and `at`
    domain::time_us at = 0;              // ready: since; leased, delayed: until
    domain::offset_t from = 0, next = 0; // of the pending messages
    domain::time_us ready_since = 0;     // claiming: its former place in line
    uint64_t claimant = 0; // claiming: the ticket of the latest claim
    bool dirty = false;    // claiming: something was pushed meanwhile
    bool outdated = false; // a delay may have changed since the last claim
  };
  using by_time = std::set<std::pair<domain::time_us, domain::partition_id>>;

  /// Adds the hint if it is missing. The caller must then `set` or `erase` it.
  hint& operator[](domain::partition_id id) { return hints_[id]; }
  bool contains(domain::partition_id id) const { return hints_.contains(id); }
  bool has(domain::partition_id id, status state) const {
    const auto found = hints_.find(id);
    return found != hints_.end() && found->second.state == state;
  }

  void set(domain::partition_id id, hint& known, status state,
           domain::time_us at) {
    if (known.state != status::claiming) {
      const auto erased = order_of(known.state).erase({known.at, id});
      ENSURE(erased == 1);
    }
    known.state = state;
    known.at = at;
    if (state != status::claiming)
      order_of(state).insert({at, id});
    ENSURE(ready_.size() + later_.size() <= hints_.size());
  }
  /// Returns false if there was no hint.
  bool erase(domain::partition_id id) {
    const auto found = hints_.find(id);
    if (found == hints_.end())
      return false;
    set(id, found->second, status::claiming, 0);
    hints_.erase(found);
    return true;
  }

  const by_time& ready() const { return ready_; }
  /// The leased and the delayed ones.
  const by_time& later() const { return later_; }
  auto begin() { return hints_.begin(); }
  auto end() { return hints_.end(); }

private:
  by_time& order_of(status state) {
    return state == status::ready ? ready_ : later_;
  }

  std::map<domain::partition_id, hint> hints_;
  by_time ready_, later_;
};

} // namespace queen::actors
