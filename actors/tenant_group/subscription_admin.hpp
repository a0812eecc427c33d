// Executes the commands on consumer groups: seek, delete, pause, and changes of
// the start time or filter. Use only inside the tenant group's activation.

#pragma once

#include "actors/protocol/resend_record.hpp"
#include "actors/tenant_group/actor_registry.hpp"
#include "actors/tenant_group/group_quota.hpp"
#include "actors/tenant_group/lock_keys.hpp"
#include "actors/tenant_group/transaction_launcher.hpp"
#include "actors/tenant_group/work_queue.hpp"

#include <set>

namespace queen::actors {

class subscription_admin {
public:
  struct dependencies {
    tenant_group_actor::pointer self;
    context_ptr context;
    queue_table& queues;
    actor_registry& registry;
    leader_log& log;
    transaction_launcher& launcher;
    work_queue& work;
    row_locks& locks;
  };

  explicit subscription_admin(dependencies parts) : parts_(std::move(parts)) {}

  void move(move_group_ptr command, const resend_record& record,
            domain::reply_to client);
  void subscribe(const domain::subscribe_group& command,
                 domain::reply_to client);
  void pause(const domain::pause_group& command, domain::reply_to client);
  void on_part_finished(part_finished& part);
  /// Logs the subscription of a loaded consumer group.
  void store(propose_subscription proposal);
  void on_applied(const applied_entry& entry);

private:
  class move_task;
  class start_time_task;
  class filter_task;

  void change_filter(const domain::subscribe_group& command,
                     domain::reply_to client);
  /// Whether the group is new to the queue, and another one reads it or is
  /// about to.
  bool is_second_reader(const domain::put_group& subscription) const;
  std::optional<domain::group_record>
  subscription_to_pause(const domain::pause_group& command);

  dependencies parts_;
  group_quota quota_{*parts_.context->store,
                     parts_.context->limits.groups_per_queue_max};
  // Seeks that wait for one of their parts to apply.
  std::map<uint64_t, std::shared_ptr<move_task>> between_parts_;
  uint64_t last_part_ = 0;
  // The row keys of new subscriptions whose entries have not applied.
  std::set<std::string> joining_;
};

} // namespace queen::actors
