// An actor's side of loading on demand. The actor keeps the pin of the last
// message that could start work, and releases it when it has none in flight.
// Use only inside the actor's activation.

#pragma once

#include "actors/protocol/actor_binding.hpp"
#include "config/ensure.hpp"

#include <caf/send.hpp>

#include <utility>

namespace queen::actors {

class residency {
public:
  residency(context_ptr context, binding_ptr binding)
    : context_(std::move(context)), binding_(std::move(binding)),
      last_used_(context_->now()) {}

  /// Call before handling a message. Keeps its pin, if it has one.
  template <class Message>
  void receive([[maybe_unused]] Message& message) {
    if constexpr (requires { message.receiver_pin; }) {
      ENSURE(message.receiver_pin.binding_ == binding_);
      pin_ = std::move(message.receiver_pin);
      offered_ = false;
    }
  }
  /// For work that the actor passes on, and that returns as a message.
  const actor_pin& pin() const { return pin_; }
  bool holds_pin() const { return pin_.binding_ != nullptr; }

  void used() { last_used_ = context_->now(); }
  domain::time_us last_used() const { return last_used_; }
  /// When it has been unused for long enough to be unloaded.
  domain::time_us expires_at() const {
    return last_used_ + context_->limits.idle_unload_us;
  }
  bool has_expired() const { return context_->now() >= expires_at(); }

  /// The actor is to leave as soon as it has no pin.
  void request_eviction() { binding_->evicted = true; }
  /// Call when the actor has nothing in flight. The registry may then evict it
  /// without asking, unless it resists.
  template <class Self>
  void settle(Self* self, bool resists_eviction = false) {
    binding_->resists_eviction.store(resists_eviction,
                                     std::memory_order_relaxed);
    release_pin();
    if (binding_->evicted && !std::exchange(offered_, true))
      offer(self);
  }
  /// Offers to exit. The registry refuses if the actor has other pins.
  /// Precondition: the actor has nothing in flight.
  template <class Self>
  void offer(Self* self) {
    release_pin();
    self->send(binding_->tenant_group, binding_->offer());
  }

private:
  void release_pin() {
    if (std::exchange(pin_.binding_, nullptr))
      --binding_->pins_;
  }

  context_ptr context_;
  binding_ptr binding_;
  actor_pin pin_;
  domain::time_us last_used_;
  bool offered_ = false; // since its eviction and its last pinned message
};

/// The behavior's handler for one message type of an actor with a residency.
template <class Message, class Impl>
auto handler_of(std::shared_ptr<Impl> impl) {
  return [impl = std::move(impl)](Message& message) { impl->receive(message); };
}

} // namespace queen::actors
