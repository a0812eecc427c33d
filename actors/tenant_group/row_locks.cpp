#include "actors/tenant_group/row_locks.hpp"

namespace queen::actors {

row_pin row_locks::pin(const lock_key& key) {
  if (const auto known = pins_.find(key); known != pins_.end())
    return known->second.pin();
  if (pins_.size() >= prune_at_) {
    constexpr size_t unused_min = 1024;
    erase_if(pins_, [](auto& entry) { return !entry.second.is_pinned(); });
    prune_at_ = 2 * pins_.size() + unused_min;
  }
  return pins_[key].pin();
}

bool row_locks::is_in_use(const lock_key& key) const {
  const auto known = pins_.find(key);
  return (known != pins_.end() && known->second.is_pinned()) || is_locked(key);
}

bool row_locks::drain(const lock_key& key) {
  if (!is_in_use(key))
    return true;
  if (try_lock(key)) {
    std::move(pins_.at(key)).close([unlock_later = unlock_later_, key] {
      unlock_later(key);
    });
    pins_.erase(key);
  }
  return false;
}

} // namespace queen::actors
