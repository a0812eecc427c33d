// One period in which an actor is loaded for a partition, a lease, a consumer
// group or a tenant's keys. Shared by the actor, the registry and the pins;
// thread-safe.

#pragma once

#include "actors/protocol/group_context.hpp"

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

namespace queen::actors {

struct actor_binding {
  actor_binding(std::string registry_key, tenant_group_handle owner,
                uint64_t owner_epoch)
    : key(std::move(registry_key)), tenant_group(std::move(owner)),
      epoch(owner_epoch) {}

  /// If it is not, the actor has finished all the work that it was sent.
  bool is_pinned() const { return pins_ != 0; }
  offer_passivation offer() const { return {epoch, key, evicted}; }

  const std::string key;
  const tenant_group_handle tenant_group;
  const uint64_t epoch;
  /// It is to leave as soon as it has no pin.
  std::atomic<bool> evicted{false};
  /// Its state is expensive to load again, so it must be asked to leave.
  std::atomic<bool> resists_eviction{false};
  /// The tenant group has unloaded it. A spare actor must not report its state.
  std::atomic<bool> ended{false};
  /// Only for prefetching.
  std::atomic<const void*> state{nullptr};

private:
  friend class actor_pin;
  friend class residency;
  std::atomic<uint32_t> pins_{0};
};
using binding_ptr = std::shared_ptr<actor_binding>;

/// Makes a pooled actor drop its state and serve this partition or lease.
template <class Identity>
struct bind_actor {
  Identity identity;
  binding_ptr binding;
};

} // namespace queen::actors
