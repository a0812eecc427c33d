// Routes pops to consumer groups, and their claims to leases. Use only inside
// the tenant group's activation.

#pragma once

#include "actors/tenant_group/actor_registry.hpp"
#include "actors/tenant_group/claim_gate.hpp"
#include "actors/tenant_group/leader_log.hpp"
#include "actors/tenant_group/lease_index.hpp"
#include "actors/tenant_group/lock_keys.hpp"

namespace queen::actors {

using pop_ptr = std::shared_ptr<const domain::pop>;

/// Fills in `batch.state` from committed state.
void read_partition_state(const persistence::store& store, domain::time_us now,
                          const domain::pop& pop, domain::pop_reply& batch);

/// The batch that an earlier attempt of the pop leased, if the lease is live.
std::optional<domain::reply> find_leased_batch(const group_context& context,
                                               const domain::pop& pop);

class pop_router {
public:
  pop_router(tenant_group_actor::pointer self, context_ptr context,
             queue_table& queues, actor_registry& registry, leader_log& log,
             row_locks& locks, std::shared_ptr<lease_index> leases)
    : self_(self), context_(std::move(context)), queues_(queues),
      registry_(registry), log_(log), locks_(locks),
      leases_(std::move(leases)) {}

  /// `released` and `hold` come from the steps that precede the pop.
  void serve(const pop_ptr& pop, domain::reply_to client,
             std::vector<released_partition> released = {},
             sync_hold_ptr hold = nullptr);
  /// See cancel_pop. Returns false if the pop's consumer group is not loaded.
  bool cancel(const domain::pop& pop, const domain::reply_to& done);

  void route(const route_claim& claims);
  void route(route_to_queue routed);
  void list(const list_labelled& query);
  claim_gate& gate() { return gate_; }

private:
  void route(const route_claim& claims, const claim_target& target);
  void defer(const route_claim& claims, const claim_target& target,
             const lock_key& key);
  domain::reply_to with_completion(const pop_ptr& pop, domain::reply_to client);
  const dispatch_table_ptr& dispatch_table() const;

  tenant_group_actor::pointer self_;
  context_ptr context_;
  queue_table& queues_;
  actor_registry& registry_;
  leader_log& log_;
  row_locks& locks_;
  std::shared_ptr<lease_index> leases_;
  claim_gate gate_{context_, locks_};
};

} // namespace queen::actors
