// The tables of the actors that a leader has loaded, and the keys that name
// them. Plain data; actor_registry owns it.

#pragma once

#include "actors/consumer_group/consumer_group_actor.hpp"
#include "actors/consumer_group/label_group_actor.hpp"
#include "actors/janitor/janitor_actor.hpp"
#include "actors/kv/kv_actor.hpp"
#include "actors/lease/lease_actor.hpp"
#include "actors/partition/partition_actor.hpp"
#include "actors/tenant_group/recency_list.hpp"
#include "actors/timer_wheel/timer_wheel_actor.hpp"

#include <boost/unordered/unordered_flat_map.hpp>
#include <boost/unordered/unordered_map.hpp>

#include <map>
#include <string>
#include <unordered_map>

namespace queen::actors {

template <class Handle>
struct loaded {
  Handle handle;
  binding_ptr binding;

  /// Whether it has finished all the work that it was sent.
  bool is_idle() const { return !binding->is_pinned(); }
};

template <class Handle>
struct loaded_participant : loaded<Handle> {
  recency_list<const actor_binding*>::listing listing;
};

struct loaded_partition : loaded_participant<partition_actor> {
  domain::partition_id id = 0;
  bool was_stored = false; // when it was loaded
};
struct loaded_lease : loaded_participant<lease_actor> {
  bool is_job = false; // when it was loaded
};
using loaded_kv = loaded_participant<kv_actor>;

/// Consumer groups by the key of their source, then by name.
template <class Handle>
using groups_by_source =
  std::unordered_map<std::string, std::map<std::string, loaded<Handle>>>;

/// A lookup touches fewer nodes than in std::unordered_map.
template <class Entry>
using participant_table =
  boost::unordered_map<std::string, Entry, std::hash<std::string>>;

struct directory {
  participant_table<loaded_partition> partitions;
  boost::unordered_flat_map<domain::partition_id, loaded_partition*>
    partitions_by_id;
  participant_table<loaded_lease> leases;
  boost::unordered_flat_map<domain::partition_id, uint32_t>
    leases_by_job;                                  // counts
  groups_by_source<consumer_group_actor> groups;    // by `queue_key`
  groups_by_source<label_group_actor> label_groups; // by `labels_key`
  participant_table<loaded_kv> kvs;
  timer_wheel_actor wheel;
  janitor_actor janitor;

  /// The first byte of a key identifies its table.
  enum class table : char {
    partitions = 'p',
    leases = 'l',
    groups = 'g',
    label_groups = 'd',
    kvs = 'k'
  };

  // Names may contain any byte, so they come last, or after their length.
  static std::string partition_key(domain::queue_id, std::string_view name);
  static std::string lease_key(domain::partition_id, std::string_view group);
  static std::string kv_key(const domain::uuid& tenant);
  // A consumer group's key is the key of its source followed by its name.
  static std::string queue_key(const domain::uuid& tenant,
                               std::string_view queue);
  static std::string labels_key(const domain::uuid& tenant,
                                const labels& selector);

  struct numbered_name {
    uint64_t number = 0;
    std::string_view name;
  };
  /// Parses the key of a partition or a lease.
  static numbered_name parse_numbered(std::string_view key);
  struct source {
    domain::uuid tenant;
    std::string_view name;
  };
  static source parse_source(std::string_view key);
  static domain::uuid parse_kv(std::string_view key);
  /// The length of the source's key at the start of a consumer group's key.
  static size_t source_key_size(std::string_view group_key);
};

} // namespace queen::actors
