// The part of a partition or lease actor that outlives its bindings. Each
// binding constructs a new `Entity`, so no state passes from one to the next.
// For late messages, see "Loaded actors" in docs/design/runtime.md.

#pragma once

#include "actors/protocol/idle_passivation.hpp"
#include "actors/runtime/inspection.hpp"
#include "config/ensure.hpp"

#include <optional>

namespace queen::actors {

template <class Handle, class Identity, class Entity>
class pooled_participant : public direct_receiver {
public:
  pooled_participant(typename Handle::pointer self, context_ptr context,
                     tenant_group_handle tenant_group, dispatch_table_ptr table)
    : direct_receiver(std::move(table), self), self_(self),
      context_(std::move(context)), tenant_group_(std::move(tenant_group)) {}

  using direct_receiver::take;
  void take(bind_actor<Identity>& message) override {
    ENSURE(!entity_ || entity_->idle());
    message.binding->state.store(this, std::memory_order_relaxed);
    binding_ = message.binding.get();
    entity_.emplace(
      self_, context_, dispatch_table(), std::move(message.identity),
      idle_passivation{context_, tenant_group_, std::move(message.binding)});
  }
  void take(prepare& request) override {
    run(&Entity::on_prepare, std::move(request));
  }
  void take(const decided& decision) override {
    run(&Entity::on_decided, decision);
  }
  void take(const applied& notification) override {
    run(&Entity::on_applied, notification);
  }

  /// Every handler runs through this, so none can omit to report that the actor
  /// has become idle.
  template <class Handler, class... Arguments>
  void run(Handler handler, Arguments&&... arguments) {
    if (!entity_)
      return; // loading it failed, and the actor is about to exit
    std::invoke(handler, *entity_, std::forward<Arguments>(arguments)...);
    if (entity_->idle())
      entity_->on_idle();
  }

  bool is_bound_to(const void* binding) const {
    return entity_ && binding == binding_ && !binding_->ended;
  }
  actor_status inspect(bool detailed) const {
    return entity_ ? entity_->inspect(detailed) : actor_status{};
  }
  void rest() { run(&Entity::rest); }

private:
  typename Handle::pointer self_;
  context_ptr context_;
  tenant_group_handle tenant_group_;
  const actor_binding* binding_ = nullptr; // kept alive by `entity_`
  std::optional<Entity> entity_;
};

} // namespace queen::actors
