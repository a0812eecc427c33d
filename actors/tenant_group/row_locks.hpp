// Shared and exclusive reservations of rows on which no participant votes.
// Shared holders have pins. An exclusive holder waits for those pins, and locks
// the key so that later work waits in turn. lock_key.hpp has the keys. Use
// only inside the tenant group's activation.

#pragma once

#include "actors/protocol/row_pin.hpp"
#include "actors/tenant_group/key_locks.hpp"

#include <boost/unordered/unordered_flat_map.hpp>

namespace queen::actors {

class row_locks : public key_locks {
public:
  /// `unlock_later` is called on any thread, and must cause a call of `unlock`.
  explicit row_locks(std::function<void(const lock_key&)> unlock_later)
    : unlock_later_(std::move(unlock_later)) {}

  /// Succeeds even if the key is locked; the caller decides whether to wait.
  [[nodiscard]] row_pin pin(const lock_key& key);
  /// If it is not, the store has the writes of all former holders.
  bool is_in_use(const lock_key& key) const;
  /// Returns true if the key is not in use. Otherwise the caller must `wait`:
  /// the key is locked, or is now until its present pins are gone.
  [[nodiscard]] bool drain(const lock_key& key);

private:
  std::function<void(const lock_key&)> unlock_later_;
  // Unused pins stay for a while, which spares a step its allocations.
  boost::unordered_flat_map<lock_key, pin_source> pins_;
  size_t prune_at_ = 0;
};

} // namespace queen::actors
