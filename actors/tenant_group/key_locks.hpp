// Serializes requests that share a key. A request with an idempotency key waits
// for the one in flight, and then finds its stored result or runs. Changes to
// one consumer group share a key in the same way. Not thread-safe.

#pragma once

#include "actors/domain/operations.hpp"
#include "actors/tenant_group/lock_key.hpp"
#include "config/ensure.hpp"

#include <functional>
#include <map>
#include <optional>
#include <vector>

namespace queen::actors {

/// The key of a command that changes a consumer group.
inline std::optional<lock_key>
group_change_key(const domain::command& command) {
  if (auto move = std::get_if<domain::move_group>(&command);
      move && move->dry_run)
    return std::nullopt;
  const auto key_of =
    []<class Command>([[maybe_unused]] const Command& change) {
      std::optional<lock_key> key;
      if constexpr (domain::group_change_command<Command>)
        key = lock_key::group_change(change.tenant, change.group);
      return key;
    };
  return std::visit(key_of, command);
}

class key_locks {
public:
  using waiter = std::function<void()>;

  bool try_lock(const lock_key& key) { return locked_.try_emplace(key).second; }
  void lock(const lock_key& key) {
    const bool was_free = try_lock(key);
    ENSURE(was_free);
  }
  bool is_locked(const lock_key& key) const { return locked_.contains(key); }

  /// Precondition: the key is locked. `retry` should try to lock it again.
  void wait(const lock_key& key, waiter retry) {
    locked_.at(key).push_back(std::move(retry));
  }
  /// Unlocks the key and calls its waiters in order.
  void unlock(const lock_key& key) {
    if (auto released = locked_.extract(key))
      for (auto& retry : released.mapped())
        retry();
  }

private:
  std::map<lock_key, std::vector<waiter>> locked_;
};

} // namespace queen::actors
