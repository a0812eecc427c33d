// Unloads an actor that was loaded on demand. The tenant group wakes actors to
// which it has sent nothing for a while, which is cheaper than a timer in each
// of a million actors. An idle actor then offers to exit and reports how many
// messages it has received, so that no message in flight is lost.

#pragma once

#include "actors/protocol/actor_binding.hpp"
#include "actors/protocol/group_context.hpp"
#include "actors/runtime/wake.hpp"

#include <caf/send.hpp>

#include <utility>

namespace queen::actors {

class idle_passivation {
public:
  idle_passivation(context_ptr context, tenant_group_handle tenant_group,
                   binding_ptr binding)
    : context_(std::move(context)), tenant_group_(std::move(tenant_group)),
      binding_(std::move(binding)), last_used_(context_->now()) {}

  /// Call for every message that the tenant group counts as sent.
  void count() { ++received_; }
  void used() { last_used_ = context_->now(); }
  domain::time_us last_used() const { return last_used_; }

  /// Call on `wake`. `quiescent` means that the actor has nothing in flight.
  template <class Self>
  void on_wake(Self* self, bool quiescent) {
    auto idle = context_->now() - last_used_ >= context_->limits.idle_unload_us;
    if (idle && quiescent)
      offer(self);
  }

  /// Call on `evict`. The request stands until an offer is accepted, because it
  /// may overtake messages that the tenant group has already counted.
  void request_eviction() { evicting_ = true; }
  /// Call when the actor has nothing in flight. The tenant group may then evict
  /// it without asking, unless it resists.
  template <class Self>
  void settle(Self* self, bool resists_eviction = false) {
    binding_->resists_eviction.store(resists_eviction,
                                     std::memory_order_relaxed);
    publish_count();
    if (evicting_)
      offer(self);
  }

  /// Whether the actor has received only the message that it was loaded for.
  bool is_new() const { return received_ == 1; }
  /// Offers to exit without waiting for the idle timeout. An offer is refused
  /// only if more messages are in flight.
  template <class Self>
  void offer(Self* self) {
    publish_count();
    if (std::exchange(offered_at_, received_) != received_)
      self->send(tenant_group_,
                 offer_passivation{context_->epoch, binding_->key, received_,
                                   evicting_});
  }

private:
  void publish_count() {
    binding_->settled_count.store(received_, std::memory_order_release);
  }

  context_ptr context_;
  tenant_group_handle tenant_group_;
  binding_ptr binding_;
  domain::time_us last_used_;
  uint64_t received_ = 0;
  uint64_t offered_at_ = UINT64_MAX; // `received_` at the last offer
  bool evicting_ = false;
};

} // namespace queen::actors
