// Loads a leader's participants and consumer groups on demand, and unloads them
// when they are idle or the node is over its budget. Owned by the sequencer;
// use only inside the tenant group's activation.
//
// A lookup pins its actor, and only actors without a pin are unloaded.

#pragma once

#include "actors/tenant_group/actor_pool.hpp"
#include "actors/tenant_group/directory.hpp"
#include "actors/tenant_group/queue_table.hpp"
#include "actors/tenant_group/tenant_group_actor.hpp"

#include <chrono>
#include <optional>
#include <set>

namespace queen::actors {

class actor_registry {
public:
  /// Spawns the timer wheel and the janitor, which stay loaded.
  actor_registry(tenant_group_actor::pointer self, context_ptr context,
                 queue_table& queues);

  // -- find or spawn ----------------------------------------------------------

  struct partition_ref {
    domain::partition_id id = 0;
    pinned<partition_actor> actor;
    bool was_stored = false;
  };
  /// Plans an id if the partition does not exist yet.
  partition_ref partition(const queue_table::entry& queue,
                          const std::string& name);
  /// Returns nothing if the partition does not exist.
  std::optional<partition_ref> partition(const queue_table::entry& queue,
                                         domain::partition_id id);
  pinned<lease_actor> lease(const queue_table::entry& queue,
                            domain::partition_id id, const std::string& group);
  pinned<kv_actor> kv(const domain::uuid& tenant);
  pinned<consumer_group_actor> consumer_group(const domain::uuid& tenant,
                                              const std::string& queue,
                                              const std::string& name);
  pinned<label_group_actor> label_group(const domain::uuid& tenant,
                                        const labels& selector,
                                        const std::string& name);
  pinned<timer_wheel_actor> timer_wheel() const {
    return {directory_.wheel, {}};
  }

  // -- send only if loaded ----------------------------------------------------

  /// These return false if the group is not loaded.
  template <class Message>
  bool send_to_group(const domain::uuid& tenant, const std::string& queue,
                     const std::string& name, Message message) {
    return send_to_one(directory_.groups, directory::queue_key(tenant, queue),
                       name, std::move(message));
  }
  template <class Message>
  bool send_to_label_group(const domain::uuid& tenant, const labels& selector,
                           const std::string& name, Message message) {
    return send_to_one(directory_.label_groups,
                       directory::labels_key(tenant, selector), name,
                       std::move(message));
  }
  template <class Message>
  void send_to_groups(const domain::queue_record& queue,
                      const Message& message) {
    send_to_all(directory_.groups,
                directory::queue_key(queue.tenant, queue.name), message);
  }
  template <class Message>
  void send_to_label_groups(const domain::uuid& tenant, const labels& selector,
                            const Message& message) {
    send_to_all(directory_.label_groups,
                directory::labels_key(tenant, selector), message);
  }
  /// Passes an entry to the loaded actors that it affects although they did not
  /// vote on it.
  void forward_applied(const applied_item& item);

  bool has_groups(const domain::uuid& tenant, const std::string& queue) const;
  bool has_label_groups(const domain::uuid& tenant,
                        const labels& selector) const;
  const directory& tables() const { return directory_; }

  // -- unload -----------------------------------------------------------------

  struct sweep_progress {
    bool finished = false;
    std::chrono::microseconds delay{0}; // until the next call
  };
  /// Wakes the next slice of idle actors, which then offer to exit.
  sweep_progress sweep();
  void on_offer(const offer_passivation& offer);
  /// Treats the partition as gone until the entry that erases it has applied.
  /// Returns false if its actor is loaded, which is then asked to leave.
  bool remove_partition(domain::partition_id id);
  bool is_removed(domain::partition_id id) const {
    return removed_.contains(id);
  }
  /// Stops all actors of this leadership.
  void stop();

private:
  template <class Handle>
  static pinned<Handle> pin(const loaded<Handle>& entry) {
    return {entry.handle, actor_pin{entry.binding}};
  }
  /// `key_prefix` and `key` together identify the actor in its offers.
  template <class Table, class Spawn>
  typename Table::mapped_type&
  find_or_spawn(Table& table, const std::string& key, Spawn spawn,
                const std::string& key_prefix = {});
  void load_partition(const queue_table::entry& queue, const std::string& name,
                      loaded_partition& entry);
  /// Calls `visit` with the participant's table and position, if it is loaded.
  template <class Visitor>
  void with_participant(const std::string& key, Visitor visit);
  void evict_participant(const actor_binding& victim);
  /// Precondition: the participant is idle. Its actor exits unless it is
  /// reused.
  template <class Table>
  void unload(Table& table, typename Table::iterator position, bool reuse);
  template <class Handle>
  void unload_group(groups_by_source<Handle>& table,
                    const offer_passivation& offer);

  template <class Handle, class Message>
  bool send_to_one(groups_by_source<Handle>& table, const std::string& source,
                   const std::string& name, Message message) {
    auto groups = table.find(source);
    if (groups == table.end())
      return false;
    auto group = groups->second.find(name);
    if (group == groups->second.end())
      return false;
    pin(group->second).send(self_, std::move(message));
    return true;
  }
  template <class Handle, class Message>
  void send_to_all(groups_by_source<Handle>& table, const std::string& source,
                   const Message& message) {
    auto groups = table.find(source);
    if (groups == table.end())
      return;
    for (auto& [name, group] : groups->second)
      pin(group).send(self_, message);
  }

  tenant_group_actor::pointer self_;
  context_ptr context_;
  queue_table& queues_;
  // Before the directory, whose entries are listed in them.
  recency_list<const actor_binding*> entities_; // partitions and leases
  recency_list<const actor_binding*> kvs_;
  directory directory_;
  actor_pool<partition_actor, actors::partition> partition_pool_;
  actor_pool<lease_actor, actors::lease> lease_pool_;
  std::set<domain::partition_id> removed_; // but still in the store
  std::string last_kv_key_;                // spares most steps an allocation
  bool sweeping_ = false;
};

} // namespace queen::actors
