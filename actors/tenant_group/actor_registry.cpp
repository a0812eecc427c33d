#include "actors/tenant_group/actor_registry.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/runtime/lane_actor.hpp"
#include "config/ensure.hpp"
#include "config/prefetch.hpp"

#include <caf/send.hpp>

namespace queen::actors {

actor_registry::actor_registry(tenant_group_actor::pointer self,
                               context_ptr context, queue_table& queues)
  : self_(self), context_(std::move(context)), queues_(queues),
    entities_(context_->loaded_actors), partition_pool_(self, context_),
    lease_pool_(self, context_) {
  // Every node of a bucket is a miss of the CPU cache.
  directory_.partitions.max_load_factor(0.5);
  directory_.leases.max_load_factor(0.5);
  directory_.wheel =
    self_->spawn<lane_actor<timer_wheel_actor>, caf::monitored>(
      context_->lanes.of_timer_wheel(context_->group).number,
      [context = context_, parent = tenant_group_handle{self_}](auto wheel) {
        return actors::timer_wheel(wheel, context, parent);
      });
  directory_.janitor =
    self_->spawn<caf::monitored>(janitor, context_, cleanup_proposer{self_});
}

// -- find or spawn ------------------------------------------------------------

template <class Table, class Spawn>
typename Table::mapped_type&
actor_registry::find_or_spawn(Table& table, const std::string& key, Spawn spawn,
                              const std::string& key_prefix) {
  using entry_type = typename Table::mapped_type;
  constexpr bool is_participant = requires(entry_type entry) {
    entry.listing;
  };
  if (const auto known = table.find(key); known != table.end()) {
    if constexpr (is_participant)
      known->second.listing.touch();
    return known->second;
  }
  entry_type added;
  added.binding =
    std::make_shared<actor_binding>(key_prefix + key, self_, context_->epoch);
  const actor_pin survives_evictions{added.binding};
  spawn(added); // may throw if it reads the store
  auto& entry = table.emplace(key, std::move(added)).first->second;
  if constexpr (std::is_same_v<entry_type, loaded_partition>)
    directory_.partitions_by_id[entry.id] = &entry;
  entities_.enforce_budget(
    [this](auto* victim) { evict_participant(*victim); });
  prefetch_bytes(entities_.next_victim(), sizeof(actor_binding));
  return entry;
}

void actor_registry::load_partition(const queue_table::entry& queue,
                                    const std::string& name,
                                    loaded_partition& entry) {
  // Also if the queue is not known to be stored: the partition's previous actor
  // may have seen that entry applied, and left, before the tenant group did.
  auto stored_id = domain::read_row<uint64_t>(
    *context_->store, domain::key::partition_by_name(queue.record.id, name));
  partition_identity identity;
  identity.queue_id = queue.record.id;
  identity.queue = queue.record.name;
  identity.name = name;
  identity.stored = stored_id && !is_removed(*stored_id);
  identity.id =
    identity.stored ? stored_id.value_or(0) : queues_.plan_partition();
  identity.ids_may_change = !queue.stored || stored_id.has_value();
  entry.id = identity.id;
  entry.was_stored = identity.stored;
  entry.handle =
    partition_pool_.bind(entry.id, std::move(identity), entry.binding);
  entry.listing = entities_.add(entry.binding.get());
}

actor_registry::partition_ref
actor_registry::partition(const queue_table::entry& queue,
                          const std::string& name) {
  auto key = directory::partition_key(queue.record.id, name);
  auto& entry = find_or_spawn(directory_.partitions, key, [&](auto& added) {
    load_partition(queue, name, added);
  });
  return {entry.id, pin(entry), entry.was_stored};
}

std::optional<actor_registry::partition_ref>
actor_registry::partition(const queue_table::entry& queue,
                          domain::partition_id id) {
  if (auto known = directory_.partitions_by_id.find(id);
      known != directory_.partitions_by_id.end()) {
    auto& entry = *known->second;
    entry.listing.touch();
    return partition_ref{id, pin(entry), entry.was_stored};
  }
  auto row = domain::read_row<domain::partition_row>(
    *context_->store, domain::key::partition(queue.record.id, id));
  if (!row || is_removed(id))
    return std::nullopt;
  return partition(queue, row->name);
}

pinned<lease_actor> actor_registry::lease(const queue_table::entry& queue,
                                          domain::partition_id id,
                                          const std::string& group) {
  auto key = directory::lease_key(id, group);
  auto spawn = [&](loaded_lease& entry) {
    lease_identity identity;
    identity.queue_id = queue.record.id;
    identity.partition = id;
    identity.queue = queue.record.name;
    identity.group = group;
    identity.tenant = queue.record.tenant;
    entry.is_job = queue.record.options.unordered;
    if (entry.is_job)
      ++directory_.leases_by_job[id];
    entry.handle = lease_pool_.bind(id, std::move(identity), entry.binding);
    entry.listing = entities_.add(entry.binding.get());
  };
  return pin(find_or_spawn(directory_.leases, key, spawn));
}

pinned<kv_actor> actor_registry::kv(const domain::uuid& tenant) {
  if (last_kv_key_.empty() || directory::parse_kv(last_kv_key_) != tenant)
    last_kv_key_ = directory::kv_key(tenant);
  auto spawn = [&](loaded_kv& entry) {
    entry.handle = self_->spawn<lane_actor<kv_actor>, caf::monitored>(
      context_->lanes.of_kv(context_->group).number,
      [context = context_, tenant, binding = entry.binding](auto self) {
        return actors::kv(self, context, tenant, binding);
      });
    entry.listing = kvs_.add(entry.binding.get());
  };
  return pin(find_or_spawn(directory_.kvs, last_kv_key_, spawn));
}

pinned<consumer_group_actor>
actor_registry::consumer_group(const domain::uuid& tenant,
                               const std::string& queue,
                               const std::string& name) {
  auto source = directory::queue_key(tenant, queue);
  auto spawn = [&](loaded<consumer_group_actor>& entry) {
    consumer_group_identity identity;
    identity.tenant = tenant;
    identity.queue = queue;
    identity.group = name;
    identity.binding = entry.binding;
    identity.deleted_queue_id = queues_.erasing_id(tenant, queue);
    if (auto known = queues_.find(tenant, queue)) {
      identity.queue_id = known->record.id;
      identity.options = known->record.options;
      identity.queue_labels = labels_of(known->record);
    }
    entry.handle =
      self_->spawn<lane_actor<consumer_group_actor>, caf::monitored>(
        context_->lanes.of(lane_role::consumer_groups, context_->group).number,
        [context = context_, parent = claim_router{self_},
         identity = std::move(identity)](auto self) {
          return actors::consumer_group(self, context, parent, identity);
        });
  };
  return pin(find_or_spawn(directory_.groups[source], name, spawn, source));
}

pinned<label_group_actor>
actor_registry::label_group(const domain::uuid& tenant, const labels& selector,
                            const std::string& name) {
  auto source = directory::labels_key(tenant, selector);
  auto spawn = [&](loaded<label_group_actor>& entry) {
    entry.handle = self_->spawn<caf::monitored>(
      actors::label_group, context_, label_router{self_},
      label_group_identity{tenant, selector, name, entry.binding});
  };
  return pin(
    find_or_spawn(directory_.label_groups[source], name, spawn, source));
}

// -- send only if loaded ------------------------------------------------------

void actor_registry::forward_applied(const applied_item& item) {
  const auto& entry = *item.entry;
  for (auto& removal : entry.erased_partitions)
    for (auto& partition : removal.partitions)
      removed_.erase(partition.id);
  if (!entry.queues.empty() || !entry.erased_queues.empty() ||
      !entry.queues_with_idle.empty() || !entry.queues_to_tally.empty())
    self_->send(directory_.janitor, applied{{item}});
  if (!entry.queues.empty() || !entry.erased_queues.empty() ||
      !entry.trims.empty())
    self_->send(directory_.wheel, queue_space_changed{});
  for (auto& change : entry.changed_groups) {
    auto& group = change.group;
    // The group may have heard of the deletion that follows already.
    if (queues_.erases_groups(change.tenant, group.queue))
      continue;
    subscription_changed event{
      change.erased ? std::nullopt : std::optional{group}, entry.index};
    if (auto selector = parse_label_name(group.queue))
      send_to_label_group(change.tenant, *selector, group.group,
                          std::move(event));
    else
      send_to_group(change.tenant, group.queue, group.group, std::move(event));
  }
  for (auto& trim : entry.trims)
    if (auto known = directory_.partitions_by_id.find(trim.partition);
        known != directory_.partitions_by_id.end())
      self_->send(known->second->handle, applied{{item}});
}

bool actor_registry::has_groups(const domain::uuid& tenant,
                                const std::string& queue) const {
  return directory_.groups.contains(directory::queue_key(tenant, queue));
}

bool actor_registry::has_label_groups(const domain::uuid& tenant,
                                      const labels& selector) const {
  return directory_.label_groups.contains(
    directory::labels_key(tenant, selector));
}

// -- unload -------------------------------------------------------------------

template <class Visitor>
void actor_registry::with_participant(const std::string& key, Visitor visit) {
  const auto search = [&](auto& table) {
    if (const auto position = table.find(key); position != table.end())
      visit(table, position);
  };
  const auto kind = static_cast<directory::table>(key.at(0));
  if (kind == directory::table::partitions)
    search(directory_.partitions);
  else if (kind == directory::table::leases)
    search(directory_.leases);
  else
    search(directory_.kvs);
}

// Consumer groups are few, and keep timers of their own.
actor_registry::sweep_progress actor_registry::sweep() {
  if (!sweeping_) {
    entities_.begin_period();
    kvs_.begin_period();
    partition_pool_.shrink(sweep_slice_size);
    lease_pool_.shrink(sweep_slice_size);
  }
  auto wake_actor = [this](const actor_binding* idle) {
    with_participant(idle->key, [this](auto&, auto position) {
      self_->send(position->second.handle, wake{});
    });
  };
  sweeping_ = !entities_.wake_idle(wake_actor) || !kvs_.wake_idle(wake_actor);
  if (sweeping_)
    return {false, sweep_slice_pause};
  return {true, std::chrono::microseconds(context_->limits.idle_unload_us /
                                          idle_periods)};
}

template <class Table>
void actor_registry::unload(Table& table, typename Table::iterator position,
                            bool reuse) {
  using entry_type = typename Table::mapped_type;
  const auto& [key, entry] = *position;
  ENSURE(entry.is_idle());
  entry.binding->ended = true;
  // The next load rebinds this actor, whose memory has not been used for long.
  prefetch_bytes(entry.binding->state.load(std::memory_order_relaxed), 1280);
  prefetch_bytes(caf::actor_cast<caf::actor_control_block*>(entry.handle), 512);
  bool pooled = false;
  if constexpr (std::is_same_v<entry_type, loaded_partition>) {
    directory_.partitions_by_id.erase(entry.id);
    pooled = reuse && partition_pool_.put(entry.id, entry.handle);
  } else if constexpr (std::is_same_v<entry_type, loaded_lease>) {
    const auto id = directory::parse_numbered(key).number;
    if (entry.is_job && --directory_.leases_by_job.at(id) == 0)
      directory_.leases_by_job.erase(id);
    pooled = reuse && lease_pool_.put(id, entry.handle);
  }
  if (!pooled)
    self_->send(entry.handle, passivate{});
  table.erase(position);
}

// The least recently used actor is nearly always idle, and needs no message.
void actor_registry::evict_participant(const actor_binding& victim) {
  with_participant(victim.key, [&]<class Table>(Table& table, auto position) {
    if (position->second.is_idle() && !victim.resists_eviction)
      unload(table, position, true);
    else if constexpr (!std::is_same_v<typename Table::mapped_type, loaded_kv>)
      self_->send(position->second.handle, evict{});
  });
}

template <class Handle>
void actor_registry::unload_group(groups_by_source<Handle>& table,
                                  const offer_passivation& offer) {
  auto size = directory::source_key_size(offer.key);
  auto groups = table.find(offer.key.substr(0, size));
  if (groups == table.end())
    return;
  const auto group = groups->second.find(offer.key.substr(size));
  if (group == groups->second.end() || !group->second.is_idle())
    return;
  self_->send(group->second.handle, passivate{});
  groups->second.erase(group);
  if (groups->second.empty())
    table.erase(groups);
}

void actor_registry::on_offer(const offer_passivation& offer) {
  switch (static_cast<directory::table>(offer.key.at(0))) {
  case directory::table::partitions:
  case directory::table::leases:
  case directory::table::kvs:
    with_participant(offer.key, [&](auto& table, auto position) {
      if (position->second.is_idle())
        unload(table, position, offer.evicted);
    });
    break;
  case directory::table::groups:
    unload_group(directory_.groups, offer);
    break;
  case directory::table::label_groups:
    unload_group(directory_.label_groups, offer);
    break;
  }
}

bool actor_registry::remove_partition(domain::partition_id id) {
  const auto known = directory_.partitions_by_id.find(id);
  if (known == directory_.partitions_by_id.end())
    return removed_.insert(id).second;
  self_->send(known->second->handle, evict{true});
  return false;
}

void actor_registry::stop() {
  auto stop_actor = [this](const auto& actor) {
    self_->send_exit(actor, caf::exit_reason::user_shutdown);
  };
  auto stop_all = [&](const auto& table) {
    for (auto& [key, entry] : table)
      stop_actor(entry.handle);
  };
  // Some listeners are registered nowhere else. Consumer groups get two exit
  // messages, which is harmless.
  for (auto& listener : context_->consumers->close())
    stop_actor(listener);
  stop_all(directory_.partitions);
  stop_all(directory_.leases);
  partition_pool_.shrink();
  lease_pool_.shrink();
  for (auto& [source, groups] : directory_.groups)
    stop_all(groups);
  for (auto& [source, groups] : directory_.label_groups)
    stop_all(groups);
  stop_all(directory_.kvs);
  stop_actor(directory_.wheel);
  stop_actor(directory_.janitor);
}

} // namespace queen::actors
