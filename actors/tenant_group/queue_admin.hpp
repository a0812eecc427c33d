// Creates, configures and deletes the queues of one leadership, and keeps the
// loaded consumer groups informed. Use only inside the tenant group's
// activation.

#pragma once

#include "actors/protocol/resend_record.hpp"
#include "actors/tenant_group/actor_registry.hpp"
#include "actors/tenant_group/leader_log.hpp"

#include <unordered_map>

namespace queen::actors {

class queue_admin {
public:
  queue_admin(context_ptr context, queue_table& queues,
              actor_registry& registry, leader_log& log)
    : context_(std::move(context)), queues_(queues), registry_(registry),
      log_(log) {}

  void configure(const domain::configure_queue& command,
                 domain::reply_to client);
  void erase(const domain::delete_queue& command, const resend_record& record,
             domain::reply_to client);

  /// The queue that a push names; planned now if it does not exist. Unless it
  /// is stored, the transaction must create it and count itself in `creators`.
  queue_table::entry& ensure(const domain::uuid& tenant,
                             const std::string& name);
  /// A transaction that was counted in `creators` has its reply. If all of them
  /// aborted, the queue never existed and is dropped.
  void on_creator_finished(domain::queue_id id);
  void on_applied(const applied_entry& entry);
  /// Drops the reserved ids that no loaded consumer group refers to.
  void sweep();

  /// The queue of a partition, or null if the tenant has no such partition.
  queue_table::entry* owner(const domain::uuid& tenant,
                            domain::partition_id partition);
  queue_table& table() { return queues_; }
  void forget_owner(domain::partition_id partition) {
    owner_cache_.erase(partition);
  }

private:
  result<void> check_options(const domain::configure_queue& command);
  bool has_partitions(const queue_table::entry& queue) const;
  void announce(const domain::queue_record& queue);
  void notify_label_groups(const domain::queue_record& queue, bool matches);

  context_ptr context_;
  queue_table& queues_;
  actor_registry& registry_;
  leader_log& log_;
  boost::unordered_flat_map<domain::partition_id, domain::queue_id>
    owner_cache_;
};

} // namespace queen::actors
