#include "actors/tenant_group/row_locks.hpp"

#include <atomic>

namespace queen::actors {

struct row_locks::pin_state {
  std::function<void()> on_released;

  ~pin_state() {
    if (on_released)
      on_released();
  }
};

size_t row_locks::key_hash::operator()(const domain::uuid& key) const {
  return domain::id_hash(
    {reinterpret_cast<const char*>(key.bytes.data()), key.bytes.size()});
}

row_pin row_locks::pin(const domain::uuid& key) {
  if (const auto known = pins_.find(key); known != pins_.end())
    return known->second;
  if (pins_.size() >= prune_at_) {
    constexpr size_t unused_min = 1024;
    erase_if(pins_, [](auto& entry) { return entry.second.use_count() == 1; });
    prune_at_ = 2 * pins_.size() + unused_min;
  }
  return pins_[key] = std::make_shared<pin_state>();
}

bool row_locks::is_in_use(const domain::uuid& key) const {
  const auto known = pins_.find(key);
  const bool pinned = known != pins_.end() && known->second.use_count() > 1;
  std::atomic_thread_fence(std::memory_order_acquire); // `use_count` is relaxed
  return pinned || is_locked(key);
}

bool row_locks::drain(const domain::uuid& key) {
  if (!is_in_use(key))
    return true;
  if (try_lock(key)) {
    pins_.at(key)->on_released = [unlock_later = unlock_later_, key] {
      unlock_later(key);
    };
    pins_.erase(key);
  }
  return false;
}

} // namespace queen::actors
