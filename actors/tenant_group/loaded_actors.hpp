// A source-only view of the actors that a leader has loaded, for the admin API.
// The cost of a page does not depend on the number of actors. Use only inside
// the tenant group's activation.

#pragma once

#include "actors/runtime/live_actor.hpp"
#include "actors/tenant_group/directory.hpp"
#include "actors/tenant_group/hash_scan.hpp"
#include "actors/tenant_group/queue_table.hpp"
#include "actors/tenant_group/spawned_actors.hpp"

namespace queen::actors {

/// Empty fields match any actor.
struct actor_filter {
  std::string kind, queue;
  std::optional<domain::uuid> tenant;

  bool matches(const live_actor& actor) const;
};

/// Where a listing resumes.
struct loaded_position {
  uint32_t kind = 0; // index into loaded_actors::kinds
  /// The last transaction listed, or a hash of the source of the last consumer
  /// group listed, whose name is in `name`.
  uint64_t number = 0;
  hash_position at;
  std::string name;

  bool operator==(const loaded_position&) const = default;
};

struct loaded_page {
  std::vector<live_actor> actors;
  std::optional<loaded_position> next; // absent on the last page
};

class loaded_actors {
public:
  static constexpr std::string_view kinds[] = {
    "timer-wheel", "janitor", "transaction", "consumer-group",
    "label-group", "kv",      "lease",       "partition"};

  loaded_actors(uint32_t group, const directory& tables,
                const spawned_actors& transactions, queue_table& queues,
                const persistence::store& store)
    : group_(group), tables_(tables), transactions_(transactions),
      queues_(queues), store_(store) {}

  /// The work per call is bounded, so a page may be empty and still have a
  /// successor.
  loaded_page list(const actor_filter& filter, loaded_position from,
                   size_t limit) const;
  /// Finds an actor by the parts of its id.
  std::optional<live_actor> find(const std::vector<std::string>& parts) const;
  /// The number of actors of each of `kinds`.
  std::vector<size_t> count() const;
  /// A human-readable name. Scans all actors, so use it only to report a
  /// failure.
  std::string name_of(const caf::actor_addr& actor) const;

private:
  class page;
  bool list_kind(page& out, loaded_position& at) const;

  live_actor describe(uint32_t kind, const caf::actor& actor) const;
  live_actor describe(const std::string& key, const loaded_partition&) const;
  live_actor describe(const std::string& key, const loaded_lease&) const;
  live_actor describe(const std::string& key, const loaded<kv_actor>&) const;
  live_actor describe(const std::string& source, const std::string& name,
                      const loaded<consumer_group_actor>&) const;
  live_actor describe(const std::string& source, const std::string& name,
                      const loaded<label_group_actor>&) const;
  live_actor transaction(uint64_t number, const caf::actor& actor) const;
  void add_queue(live_actor& described, domain::queue_id queue) const;

  uint32_t group_;
  const directory& tables_;
  const spawned_actors& transactions_;
  queue_table& queues_;
  const persistence::store& store_;
};

} // namespace queen::actors
