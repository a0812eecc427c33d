// Shared and exclusive reservations of rows on which no participant votes.
// Shared holders have pins. An exclusive holder waits for those pins, and locks
// the key so that later work waits in turn. lock_keys.hpp has the keys. Use
// only inside the tenant group's activation.

#pragma once

#include "actors/protocol/row_pin.hpp"
#include "actors/tenant_group/key_locks.hpp"

#include <boost/unordered/unordered_flat_map.hpp>

namespace queen::actors {

class row_locks : public key_locks {
public:
  /// `unlock_later` is called on any thread, and must cause a call of `unlock`.
  explicit row_locks(std::function<void(const domain::uuid&)> unlock_later)
    : unlock_later_(std::move(unlock_later)) {}

  /// Succeeds even if the key is locked; the caller decides whether to wait.
  [[nodiscard]] row_pin pin(const domain::uuid& key);
  /// If it is not, the store has the writes of all former holders.
  bool is_in_use(const domain::uuid& key) const;
  /// Returns true if the key is not in use. Otherwise the caller must `wait`:
  /// the key is locked, or is now until its present pins are gone.
  [[nodiscard]] bool drain(const domain::uuid& key);

private:
  struct pin_state;
  struct key_hash {
    size_t operator()(const domain::uuid& key) const;
  };

  std::function<void(const domain::uuid&)> unlock_later_;
  // Unused pins stay for a while, which spares a step its allocations.
  boost::unordered_flat_map<domain::uuid, std::shared_ptr<pin_state>, key_hash>
    pins_;
  size_t prune_at_ = 0;
};

} // namespace queen::actors
