// Gives the janitor's entry its place in the log. The janitor plans from stored
// rows without any reservation, so the gate waits for conflicting work, drops
// what is no longer true, and holds later conflicts back until the entry has
// applied. Use only inside the tenant group's activation.

#pragma once

#include "actors/tenant_group/pop_router.hpp"
#include "actors/tenant_group/queue_admin.hpp"
#include "actors/tenant_group/row_locks.hpp"

namespace queen::actors {

class cleanup_gate {
public:
  struct dependencies {
    tenant_group_actor::pointer self;
    context_ptr context;
    actor_registry& registry;
    queue_admin& queues;
    leader_log& log;
    pop_router& pops;
    row_locks& locks;
  };

  explicit cleanup_gate(dependencies parts) : parts_(std::move(parts)) {}

  /// The janitor gets `cleanup_finished`, and sends nothing until then.
  void start(propose_cleanup cleanup);

private:
  void confirm_dead_letters();
  void propose_when_free();
  cleanup_finished confirm_trims();
  void finish(const cleanup_finished& result);

  dependencies parts_;
  propose_cleanup cleanup_;
};

} // namespace queen::actors
