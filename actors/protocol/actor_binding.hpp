// One period in which an actor serves a partition, a lease or a tenant's keys.
// Shared by the actor and the tenant group; thread-safe.

#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

namespace queen::actors {

struct actor_binding {
  explicit actor_binding(std::string registry_key)
    : key(std::move(registry_key)) {}

  const std::string key;
  /// How many counted messages the actor had received when it last had nothing
  /// in flight. Only a counted message starts work, so the actor is idle if the
  /// tenant group has sent no more than this.
  std::atomic<uint64_t> settled_count{0};
  /// Its state is expensive to load again, so it must be asked to leave.
  std::atomic<bool> resists_eviction{false};
  /// The tenant group has unloaded it. A spare actor must not report its state.
  std::atomic<bool> ended{false};
  /// Only for prefetching.
  std::atomic<const void*> state{nullptr};
};
using binding_ptr = std::shared_ptr<actor_binding>;

/// Makes a pooled actor drop its state and serve this partition or lease.
template <class Identity>
struct bind_actor {
  Identity identity;
  binding_ptr binding;
};

} // namespace queen::actors
