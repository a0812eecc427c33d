#include "actors/tenant_group/loaded_actors.hpp"

#include "actors/domain/stored_rows.hpp"

#include <charconv>

namespace queen::actors {

namespace {

// Hash buckets per activation: under a millisecond, even if each lease's queue
// has to be read from the store.
constexpr size_t buckets_per_slice = 256;

enum kind : uint32_t {
  wheel_kind,
  janitor_kind,
  transaction_kind,
  consumer_group_kind,
  label_group_kind,
  kv_kind,
  lease_kind,
  partition_kind,
  kind_count
};

template <class Handle>
caf::actor untyped(const Handle& actor) {
  return actor ? caf::actor_cast<caf::actor>(actor) : caf::actor{};
}

std::optional<uint64_t> parse_number(const std::string& text) {
  uint64_t out = 0;
  auto end = text.data() + text.size();
  auto read = std::from_chars(text.data(), end, out);
  return read.ec == std::errc{} && read.ptr == end && !text.empty()
           ? std::optional{out}
           : std::nullopt;
}

} // namespace

bool actor_filter::matches(const live_actor& actor) const {
  return (kind.empty() || kind == actor.kind) &&
         (queue.empty() || queue == actor.queue) &&
         (!tenant || tenant == actor.tenant);
}

/// Collects the actors that match the filter, up to a limit.
class loaded_actors::page {
public:
  page(const actor_filter& which, size_t limit)
    : filter_(which), limit_(limit) {}

  /// Returns false if the page is full.
  bool add(live_actor actor) {
    if (!filter_.matches(actor))
      return true;
    if (actors_.size() == limit_)
      return false;
    actors_.push_back(std::move(actor));
    return true;
  }
  std::vector<live_actor> take() { return std::move(actors_); }

private:
  const actor_filter& filter_;
  size_t limit_;
  std::vector<live_actor> actors_;
};

// -- descriptions -------------------------------------------------------------

void loaded_actors::add_queue(live_actor& described,
                              domain::queue_id queue) const {
  auto known = queues_.by_id(queue);
  if (!known)
    return; // deleted
  described.tenant = known->record.tenant;
  described.queue = known->record.name;
  described.name = described.queue + "/" + described.name;
}

live_actor loaded_actors::describe(uint32_t kind,
                                   const caf::actor& actor) const {
  return {actor_id_builder{kinds[kind], group_}.take(),
          kinds[kind],
          group_,
          {},
          {},
          std::string{kinds[kind]},
          actor};
}

live_actor loaded_actors::transaction(uint64_t number,
                                      const caf::actor& actor) const {
  auto out = describe(transaction_kind, actor);
  out.id = actor_id_builder{out.kind, group_}.number(number).take();
  return out;
}

live_actor loaded_actors::describe(const std::string& key,
                                   const loaded_partition& entry) const {
  auto out = describe(partition_kind, untyped(entry.handle));
  out.binding = entry.binding;
  auto [queue, name] = directory::parse_numbered(key);
  out.id = actor_id_builder{out.kind, group_}.number(entry.id).take();
  out.name = name;
  add_queue(out, queue);
  return out;
}

live_actor loaded_actors::describe(const std::string& key,
                                   const loaded_lease& entry) const {
  auto out = describe(lease_kind, untyped(entry.handle));
  out.binding = entry.binding;
  auto [partition, consumers] = directory::parse_numbered(key);
  out.id =
    actor_id_builder{out.kind, group_}.number(partition).name(consumers).take();
  auto known = tables_.partitions_by_id.find(partition);
  std::optional<domain::queue_id> queue;
  std::string name = std::to_string(partition);
  if (known != tables_.partitions_by_id.end()) {
    auto [found, partition_name] =
      directory::parse_numbered(known->second->binding->key);
    queue = found;
    name = partition_name;
  } else if (auto row = domain::read_row<uint64_t>(
               store_, domain::key::owner(partition))) {
    queue = *row;
    if (auto stored = domain::read_row<domain::partition_row>(
          store_, domain::key::partition(*row, partition)))
      name = std::move(stored->name);
  }
  out.name = name + "/" + std::string{consumers};
  if (queue)
    add_queue(out, *queue);
  return out;
}

live_actor loaded_actors::describe(const std::string& key,
                                   const loaded<kv_actor>& entry) const {
  auto out = describe(kv_kind, untyped(entry.handle));
  out.tenant = directory::parse_kv(key);
  out.id = actor_id_builder{out.kind, group_}.tenant(*out.tenant).take();
  return out;
}

live_actor
loaded_actors::describe(const std::string& read, const std::string& name,
                        const loaded<consumer_group_actor>& entry) const {
  auto out = describe(consumer_group_kind, untyped(entry.handle));
  auto [tenant, queue] = directory::parse_source(read);
  out.id = actor_id_builder{out.kind, group_}
             .tenant(tenant)
             .name(queue)
             .name(name)
             .take();
  out.tenant = tenant;
  out.queue = queue;
  out.name = out.queue + "/" + name;
  return out;
}

live_actor
loaded_actors::describe(const std::string& read, const std::string& name,
                        const loaded<label_group_actor>& entry) const {
  auto out = describe(label_group_kind, untyped(entry.handle));
  auto [tenant, text] = directory::parse_source(read);
  auto selector = parse_label_name(text).value_or(labels{});
  out.id = actor_id_builder{out.kind, group_}
             .tenant(tenant)
             .name(selector.name_space)
             .name(selector.task)
             .name(name)
             .take();
  out.tenant = tenant;
  out.name = selector.name_space + "/" + selector.task + "/" + name;
  return out;
}

// -- listing ------------------------------------------------------------------

// Returns false if more actors of this kind remain.
bool loaded_actors::list_kind(page& out, loaded_position& at) const {
  auto list_map = [&](auto& all) {
    return scan_hash_map(all, at.at, buckets_per_slice, [&](auto& entry) {
      return out.add(describe(entry.first, entry.second));
    });
  };
  // The consumer groups of one source are listed in name order.
  auto list_groups = [&](auto& all) {
    return scan_hash_map(all, at.at, buckets_per_slice, [&](auto& read) {
      auto source_hash = domain::id_hash(read.first);
      auto entry = at.number == source_hash ? read.second.upper_bound(at.name)
                                            : read.second.begin();
      for (; entry != read.second.end(); ++entry) {
        if (!out.add(describe(read.first, entry->first, entry->second)))
          return false;
        at.number = source_hash;
        at.name = entry->first;
      }
      at.name.clear();
      return true;
    });
  };
  switch (static_cast<kind>(at.kind)) {
  case wheel_kind:
    return out.add(describe(wheel_kind, untyped(tables_.wheel)));
  case janitor_kind:
    return out.add(describe(janitor_kind, untyped(tables_.janitor)));
  case transaction_kind: {
    bool all = true;
    transactions_.for_each(at.number,
                           [&](uint64_t number, const caf::actor& actor) {
                             all = out.add(transaction(number, actor));
                             if (all)
                               at.number = number;
                             return all;
                           });
    return all;
  }
  case consumer_group_kind:
    return list_groups(tables_.groups);
  case label_group_kind:
    return list_groups(tables_.label_groups);
  case kv_kind:
    return list_map(tables_.kvs);
  case lease_kind:
    return list_map(tables_.leases);
  case partition_kind:
    return list_map(tables_.partitions);
  case kind_count:
    break;
  }
  return true;
}

loaded_page loaded_actors::list(const actor_filter& which, loaded_position from,
                                size_t limit) const {
  page out{which, limit};
  for (; from.kind < kind_count; from = {from.kind + 1, 0, {}, {}})
    if (which.kind.empty() || which.kind == kinds[from.kind])
      if (!list_kind(out, from))
        return {out.take(), std::move(from)};
  return {out.take(), std::nullopt};
}

std::vector<size_t> loaded_actors::count() const {
  auto readers = [](auto& all) {
    size_t out = 0;
    for (auto& [read, groups] : all)
      out += groups.size();
    return out;
  };
  return {1,
          1,
          transactions_.count(),
          readers(tables_.groups),
          readers(tables_.label_groups),
          tables_.kvs.size(),
          tables_.leases.size(),
          tables_.partitions.size()};
}

// -- lookup -------------------------------------------------------------------

std::optional<live_actor>
loaded_actors::find(const std::vector<std::string>& parts) const {
  if (parts.size() < 2)
    return std::nullopt;
  auto found = std::find(std::begin(kinds), std::end(kinds), parts[0]);
  auto which = static_cast<kind>(found - std::begin(kinds));
  auto rest = std::vector<std::string>{parts.begin() + 2, parts.end()};
  // The id starts with the tenant, unless that is the default tenant.
  auto tenant = domain::default_tenant();
  auto take_tenant = [&](size_t others) {
    if (rest.size() == others)
      return true;
    auto named = rest.size() == others + 1 ? domain::parse_uuid(rest[0])
                                           : std::optional<domain::uuid>{};
    if (named) {
      tenant = *named;
      rest.erase(rest.begin());
    }
    return named.has_value();
  };
  auto number = rest.empty() ? std::nullopt : parse_number(rest[0]);
  auto find_in_map = [this](auto& all, const std::string& key) {
    auto entry = all.find(key);
    return entry == all.end()
             ? std::nullopt
             : std::optional{describe(entry->first, entry->second)};
  };
  auto find_group = [this](auto& all, const std::string& key,
                           const std::string& name) {
    auto read = all.find(key);
    if (read == all.end())
      return std::optional<live_actor>{};
    auto entry = read->second.find(name);
    return entry == read->second.end()
             ? std::nullopt
             : std::optional{
                 describe(read->first, entry->first, entry->second)};
  };
  switch (which) {
  case wheel_kind:
  case janitor_kind:
    if (!rest.empty())
      return std::nullopt;
    return describe(which, which == wheel_kind ? untyped(tables_.wheel)
                                               : untyped(tables_.janitor));
  case transaction_kind: {
    std::optional<live_actor> out;
    if (rest.size() == 1 && number && *number != 0)
      transactions_.for_each(*number - 1,
                             [&](uint64_t first, const caf::actor& actor) {
                               if (first == *number)
                                 out = transaction(first, actor);
                               return false;
                             });
    return out;
  }
  case consumer_group_kind:
    return take_tenant(2)
             ? find_group(tables_.groups, directory::queue_key(tenant, rest[0]),
                          rest[1])
             : std::nullopt;
  case label_group_kind:
    return take_tenant(3)
             ? find_group(tables_.label_groups,
                          directory::labels_key(tenant, {rest[0], rest[1]}),
                          rest[2])
             : std::nullopt;
  case kv_kind:
    return take_tenant(0) ? find_in_map(tables_.kvs, directory::kv_key(tenant))
                          : std::nullopt;
  case lease_kind:
    return number && rest.size() == 2
             ? find_in_map(tables_.leases,
                           directory::lease_key(*number, rest[1]))
             : std::nullopt;
  case partition_kind: {
    auto key = number && rest.size() == 1
                 ? tables_.partitions_by_id.find(*number)
                 : tables_.partitions_by_id.end();
    return key == tables_.partitions_by_id.end()
             ? std::nullopt
             : find_in_map(tables_.partitions, key->second->binding->key);
  }
  case kind_count:
    break;
  }
  return std::nullopt;
}

std::string loaded_actors::name_of(const caf::actor_addr& actor) const {
  auto text = [](const live_actor& found) {
    return std::string{found.kind} + " " + found.name;
  };
  auto is = [&](auto& handle) { return handle && handle.address() == actor; };
  if (is(tables_.wheel))
    return std::string{kinds[wheel_kind]};
  if (is(tables_.janitor))
    return std::string{kinds[janitor_kind]};
  for (auto& [key, entry] : tables_.partitions)
    if (is(entry.handle))
      return text(describe(key, entry));
  for (auto& [key, entry] : tables_.leases)
    if (is(entry.handle))
      return text(describe(key, entry));
  for (auto& [key, entry] : tables_.kvs)
    if (is(entry.handle))
      return text(describe(key, entry));
  for (auto& [read, groups] : tables_.groups)
    for (auto& [name, entry] : groups)
      if (is(entry.handle))
        return text(describe(read, name, entry));
  for (auto& [read, groups] : tables_.label_groups)
    for (auto& [name, entry] : groups)
      if (is(entry.handle))
        return text(describe(read, name, entry));
  return std::string{kinds[transaction_kind]};
}

} // namespace queen::actors
