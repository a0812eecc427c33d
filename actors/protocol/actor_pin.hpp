// Keeps an actor loaded. The registry unloads only actors without a pin, and
// only it can pin such an actor, so no work is sent to one that is leaving.
// A pin may be copied and destroyed on any thread.

#pragma once

#include <memory>
#include <utility>

namespace queen::actors {

struct actor_binding;

class actor_pin {
public:
  actor_pin() = default;
  actor_pin(const actor_pin& other) : actor_pin(other.binding_) {}
  actor_pin(actor_pin&& other) noexcept = default;
  actor_pin& operator=(actor_pin other) noexcept {
    binding_.swap(other.binding_);
    return *this;
  }
  /// The last pin of an evicted actor tells the registry that it can go.
  ~actor_pin() {
    if (binding_)
      release_and_offer();
  }

private:
  friend class actor_registry;
  friend class residency;

  explicit actor_pin(std::shared_ptr<actor_binding> binding);
  void release_and_offer() noexcept;

  std::shared_ptr<actor_binding> binding_;
};

} // namespace queen::actors
