// The part of a partition or lease actor that outlives its bindings. Each
// binding constructs a new `Entity`, so no state passes from one to the next.
// For late messages, see "Loaded actors" in docs/design/runtime.md.

#pragma once

#include "actors/protocol/residency.hpp"
#include "actors/runtime/inspection.hpp"
#include "config/ensure.hpp"

#include <optional>

namespace queen::actors {

template <class Handle, class Identity, class Entity>
class pooled_participant : public direct_receiver {
public:
  pooled_participant(typename Handle::pointer self, context_ptr context,
                     dispatch_table_ptr table)
    : direct_receiver(std::move(table), self), self_(self),
      context_(std::move(context)) {}

  using direct_receiver::take;
  void take(bind_actor<Identity>& message) override {
    ENSURE(!entity_ || entity_->idle());
    message.binding->state.store(this, std::memory_order_relaxed);
    binding_ = message.binding.get();
    entity_.reset();
    entity_.emplace(self_, *context_, dispatch_table(),
                    std::move(message.identity),
                    residency_.emplace(context_, std::move(message.binding)));
  }
  void take(prepare& request) override { receive(request); }
  void take(const decided& decision) override { receive(decision); }
  void take(const applied& notification) override { receive(notification); }

  /// Every message passes through here, so the actor is pinned exactly while it
  /// has work in flight.
  template <class Message>
  void receive(Message& message) {
    if (!entity_)
      return; // loading it failed, and the actor is about to exit
    residency_->receive(message);
    entity_->handle(message);
    if (entity_->idle())
      entity_->on_idle();
    else
      ENSURE(residency_->holds_pin());
  }
  /// The tenant group wakes actors that it has not used for a while, which is
  /// cheaper than a timer in each of a million actors.
  void receive(const wake&) {
    if (entity_ && entity_->idle() && residency_->has_expired())
      rest();
  }

  bool is_bound_to(const void* binding) const {
    return entity_ && binding == binding_ && !binding_->ended;
  }
  actor_status inspect(bool detailed) const {
    return entity_ ? entity_->inspect(detailed) : actor_status{};
  }
  void rest() { residency_->offer(self_); }

private:
  typename Handle::pointer self_;
  context_ptr context_;
  const actor_binding* binding_ = nullptr; // kept alive by `residency_`
  std::optional<residency> residency_;
  std::optional<Entity> entity_;
};

} // namespace queen::actors
