// Spare partition or lease actors, by lane. Binding one costs a fraction of a
// spawn and an exit. Use only inside the tenant group's activation.

#pragma once

#include "actors/protocol/actor_binding.hpp"
#include "actors/runtime/lane_actor.hpp"
#include "actors/tenant_group/tenant_group_actor.hpp"

#include <algorithm>
#include <deque>
#include <vector>

namespace queen::actors {

template <class Handle, auto Behavior>
class actor_pool {
public:
  actor_pool(tenant_group_actor::pointer self, context_ptr context)
    : self_(self), context_(std::move(context)),
      capacity_(std::clamp<size_t>(context_->loaded_actors->group_share / 8, 1,
                                   spares_max)),
      spares_(context_->lanes.count()) {}

  /// Binds a spare actor of the partition's lane, or a new one.
  template <class Identity>
  Handle bind(domain::partition_id partition, Identity identity,
              binding_ptr binding) {
    const auto& target = lane_of(partition);
    auto& spares = spares_[target.number];
    auto actor = spares.empty() ? spawn(target) : take_oldest(spares);
    send_or_call(context_->lanes.of(lane_role::tenant_group, context_->group)
                   .dispatch_table,
                 self_, actor,
                 bind_actor<Identity>{std::move(identity), std::move(binding)});
    return actor;
  }

  /// Takes an idle actor that served this partition. Returns false if the pool
  /// is full.
  bool put(domain::partition_id partition, const Handle& actor) {
    if (size_ == capacity_)
      return false;
    spares_[lane_of(partition).number].push_back(actor);
    ++size_;
    return true;
  }

  /// Stops up to `count` spare actors.
  void shrink(size_t count = spares_max) {
    for (auto& spares : spares_)
      for (; count > 0 && !spares.empty(); --count)
        self_->send(take_oldest(spares), passivate{});
  }

private:
  // About as many as a busy node has in flight.
  static constexpr size_t spares_max = 1024;

  const lane& lane_of(domain::partition_id partition) const {
    return context_->lanes.of_partition(context_->group, partition);
  }
  Handle spawn(const lane& target) {
    return self_->template spawn<lane_actor<Handle>, caf::monitored>(
      target.number, [context = context_, table = target.dispatch_table](
                       auto self) { return Behavior(self, context, table); });
  }
  // A spare actor frees its last state only when it is bound or stopped.
  Handle take_oldest(std::deque<Handle>& spares) {
    auto actor = std::move(spares.front());
    spares.pop_front();
    --size_;
    return actor;
  }

  tenant_group_actor::pointer self_;
  context_ptr context_;
  size_t capacity_, size_ = 0;
  std::vector<std::deque<Handle>> spares_;
};

} // namespace queen::actors
