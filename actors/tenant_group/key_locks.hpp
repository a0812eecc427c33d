// Serializes requests that share a key. A request with an idempotency key waits
// for the one in flight, and then finds its stored result or runs. Changes to
// one consumer group share a key in the same way. Not thread-safe.

#pragma once

#include "actors/domain/operations.hpp"

#include <functional>
#include <map>
#include <optional>
#include <vector>

namespace queen::actors {

/// The key of a command that changes a consumer group. Such a command reads the
/// subscription and writes all of it back. A collision only causes waiting.
inline std::optional<domain::uuid>
group_change_key(const domain::command& command) {
  if (auto move = std::get_if<domain::move_group>(&command);
      move && move->dry_run)
    return std::nullopt;
  const auto key_of =
    []<class Command>([[maybe_unused]] const Command& change) {
      std::optional<domain::uuid> key;
      if constexpr (domain::group_change_command<Command>) {
        auto& bytes = key.emplace(change.tenant).bytes;
        const auto hash = domain::id_hash(change.group);
        for (size_t i = 0; i < sizeof hash; ++i)
          bytes[i] ^= static_cast<uint8_t>(hash >> (8 * i));
      }
      return key;
    };
  return std::visit(key_of, command);
}

class key_locks {
public:
  using waiter = std::function<void()>;

  bool try_lock(const domain::uuid& key) {
    return locked_.try_emplace(key).second;
  }
  /// Precondition: the key is locked. `retry` should try to lock it again.
  void wait(const domain::uuid& key, waiter retry) {
    locked_.at(key).push_back(std::move(retry));
  }
  /// Unlocks the key and calls its waiters in order.
  void unlock(const domain::uuid& key) {
    if (auto released = locked_.extract(key))
      for (auto& retry : released.mapped())
        retry();
  }

private:
  std::map<domain::uuid, std::vector<waiter>> locked_;
};

} // namespace queen::actors
