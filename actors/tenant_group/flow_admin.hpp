// Executes the commands on flow policies. Use only inside the tenant group's
// activation.

#pragma once

#include "actors/tenant_group/actor_registry.hpp"
#include "actors/tenant_group/leader_log.hpp"

namespace queen::actors {

class flow_admin {
public:
  flow_admin(tenant_group_actor::pointer self, context_ptr context,
             queue_table& queues, actor_registry& registry, leader_log& log)
    : self_(self), context_(std::move(context)), queues_(queues),
      registry_(registry), log_(log) {}

  /// Precondition: no other change of this consumer group is in flight.
  void set(domain::set_flow command, domain::reply_to client);
  void describe(const domain::describe_flow& command, domain::reply_to client);
  /// A reply address that adds the group's limits to the explanation of a pop.
  domain::reply_to with_holds(const domain::pop& pop,
                              domain::reply_to client) const;

private:
  void report(const domain::describe_flow& command, domain::reply_to client);

  tenant_group_actor::pointer self_;
  context_ptr context_;
  queue_table& queues_;
  actor_registry& registry_;
  leader_log& log_;
};

} // namespace queen::actors
