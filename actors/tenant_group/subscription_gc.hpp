// Deletes subscriptions whose source has not existed for a grace period (see
// unused_subscriptions.hpp). Use only inside the tenant group's activation.

#pragma once

#include "actors/tenant_group/actor_registry.hpp"
#include "actors/tenant_group/leader_log.hpp"
#include "actors/tenant_group/lock_keys.hpp"
#include "actors/tenant_group/unused_subscriptions.hpp"

namespace queen::actors {

class subscription_gc {
public:
  subscription_gc(context_ptr context, queue_table& queues,
                  const actor_registry& registry, leader_log& log,
                  const row_locks& locks)
    : context_(std::move(context)), queues_(queues), registry_(registry),
      log_(log), locks_(locks), unused_(*context_->store) {}

  /// Starts or continues a pass over all subscriptions.
  void run_slice();
  bool pass_in_progress() const { return !unused_.at_start(); }

private:
  bool is_needed(const unused_subscriptions::subject& source);
  bool has_timers(const domain::uuid& tenant, const std::string& queue) const;

  context_ptr context_;
  queue_table& queues_;
  const actor_registry& registry_;
  leader_log& log_;
  const row_locks& locks_;
  unused_subscriptions unused_;
};

} // namespace queen::actors
