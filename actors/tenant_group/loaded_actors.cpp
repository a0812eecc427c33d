#include "actors/tenant_group/loaded_actors.hpp"

#include "actors/domain/stored_rows.hpp"

#include <charconv>

namespace queen::actors {

namespace {

// Of hash maps, in one turn: less than a millisecond, even where the queue of
// each lease has to be read.
constexpr size_t buckets_a_turn = 256;

enum kind : uint32_t {
  of_wheel,
  of_janitor,
  of_transactions,
  of_groups,
  of_label_groups,
  of_kvs,
  of_leases,
  of_partitions,
  no_kind
};

template <class Handle>
caf::actor plain(const Handle& who) {
  return who ? caf::actor_cast<caf::actor>(who) : caf::actor{};
}

std::optional<uint64_t> number_in(const std::string& text) {
  uint64_t out = 0;
  auto end = text.data() + text.size();
  auto read = std::from_chars(text.data(), end, out);
  return read.ec == std::errc{} && read.ptr == end && !text.empty()
           ? std::optional{out}
           : std::nullopt;
}

} // namespace

bool actor_filter::takes(const live_actor& who) const {
  return (kind.empty() || kind == who.kind) &&
         (queue.empty() || queue == who.queue) &&
         (!tenant || tenant == who.tenant);
}

/// Takes what the filter lets through, until it is full.
class loaded_actors::page {
public:
  page(const actor_filter& which, size_t most) : which_(which), most_(most) {}

  /// False: there is no room for it.
  bool add(live_actor who) {
    if (!which_.takes(who))
      return true;
    if (all_.size() == most_)
      return false;
    all_.push_back(std::move(who));
    return true;
  }
  std::vector<live_actor> take() { return std::move(all_); }

private:
  const actor_filter& which_;
  size_t most_;
  std::vector<live_actor> all_;
};

// -- what they are ------------------------------------------------------------

void loaded_actors::add_queue(live_actor& to, domain::queue_id queue) const {
  auto known = queues_.by_id(queue);
  if (!known)
    return; // deleted
  to.tenant = known->record.tenant;
  to.queue = known->record.name;
  to.name = to.queue + "/" + to.name;
}

live_actor loaded_actors::describe(uint32_t kind, const caf::actor& who) const {
  return {actor_id_text{kinds[kind], group_}.take(),
          kinds[kind],
          group_,
          {},
          {},
          std::string{kinds[kind]},
          who};
}

live_actor loaded_actors::transaction(uint64_t number,
                                      const caf::actor& who) const {
  auto out = describe(of_transactions, who);
  out.id = actor_id_text{out.kind, group_}.number(number).take();
  return out;
}

live_actor loaded_actors::describe(const std::string& key,
                                   const loaded_partition& one) const {
  auto out = describe(of_partitions, plain(one.who));
  auto [queue, name] = directory::read_numbered(key);
  out.id = actor_id_text{out.kind, group_}.number(one.id).take();
  out.name = name;
  add_queue(out, queue);
  return out;
}

live_actor loaded_actors::describe(const std::string& key,
                                   const loaded<lease_actor>& one) const {
  auto out = describe(of_leases, plain(one.who));
  auto [partition, consumers] = directory::read_numbered(key);
  out.id =
    actor_id_text{out.kind, group_}.number(partition).name(consumers).take();
  auto known = all_.partition_names.find(partition);
  std::optional<domain::queue_id> queue;
  std::string name = std::to_string(partition);
  if (known != all_.partition_names.end()) {
    auto [of, partition_name] = directory::read_numbered(known->second);
    queue = of;
    name = partition_name;
  } else if (auto row = domain::read_row<uint64_t>(
               store_, domain::key::owner(partition))) {
    queue = *row;
  }
  out.name = name + "/" + std::string{consumers};
  if (queue)
    add_queue(out, *queue);
  return out;
}

live_actor loaded_actors::describe(const std::string& key,
                                   const loaded<kv_actor>& one) const {
  auto out = describe(of_kvs, plain(one.who));
  out.tenant = directory::read_kv(key);
  out.id = actor_id_text{out.kind, group_}.tenant(*out.tenant).take();
  return out;
}

live_actor
loaded_actors::describe(const std::string& read, const std::string& name,
                        const loaded<consumer_group_actor>& one) const {
  auto out = describe(of_groups, plain(one.who));
  auto [tenant, queue] = directory::read_subject(read);
  out.id = actor_id_text{out.kind, group_}
             .tenant(tenant)
             .name(queue)
             .name(name)
             .take();
  out.tenant = tenant;
  out.queue = queue;
  out.name = out.queue + "/" + name;
  return out;
}

live_actor loaded_actors::describe(const std::string& read,
                                   const std::string& name,
                                   const loaded<label_group_actor>& one) const {
  auto out = describe(of_label_groups, plain(one.who));
  auto [tenant, text] = directory::read_subject(read);
  auto asked = labels_named(text).value_or(labels{});
  out.id = actor_id_text{out.kind, group_}
             .tenant(tenant)
             .name(asked.name_space)
             .name(asked.task)
             .name(name)
             .take();
  out.tenant = tenant;
  out.name = asked.name_space + "/" + asked.task + "/" + name;
  return out;
}

// -- all of them --------------------------------------------------------------

// False: there are more of the kind.
bool loaded_actors::list_kind(page& out, loaded_position& at) const {
  auto of_map = [&](auto& all) {
    return walk(all, at.at, buckets_a_turn, [&](auto& one) {
      return out.add(describe(one.first, one.second));
    });
  };
  // Those who read the same are in the order of their names.
  auto of_readers = [&](auto& all) {
    return walk(all, at.at, buckets_a_turn, [&](auto& read) {
      auto what = domain::id_hash(read.first);
      auto one = at.number == what ? read.second.upper_bound(at.name)
                                   : read.second.begin();
      for (; one != read.second.end(); ++one) {
        if (!out.add(describe(read.first, one->first, one->second)))
          return false;
        at.number = what;
        at.name = one->first;
      }
      at.name.clear();
      return true;
    });
  };
  switch (static_cast<kind>(at.kind)) {
  case of_wheel:
    return out.add(describe(of_wheel, plain(all_.wheel)));
  case of_janitor:
    return out.add(describe(of_janitor, plain(all_.janitor)));
  case of_transactions: {
    bool all = true;
    transactions_.each(at.number, [&](uint64_t number, const caf::actor& who) {
      all = out.add(transaction(number, who));
      if (all)
        at.number = number;
      return all;
    });
    return all;
  }
  case of_groups:
    return of_readers(all_.groups);
  case of_label_groups:
    return of_readers(all_.labelled_groups);
  case of_kvs:
    return of_map(all_.kvs);
  case of_leases:
    return of_map(all_.leases);
  case of_partitions:
    return of_map(all_.partitions);
  case no_kind:
    break;
  }
  return true;
}

loaded_page loaded_actors::list(const actor_filter& which, loaded_position from,
                                size_t most) const {
  page out{which, most};
  for (; from.kind < no_kind; from = {from.kind + 1, 0, {}, {}})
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
          readers(all_.groups),
          readers(all_.labelled_groups),
          all_.kvs.size(),
          all_.leases.size(),
          all_.partitions.size()};
}

// -- one of them --------------------------------------------------------------

std::optional<live_actor>
loaded_actors::find(const std::vector<std::string>& parts) const {
  if (parts.size() < 2)
    return std::nullopt;
  auto of = std::find(std::begin(kinds), std::end(kinds), parts[0]);
  auto which = static_cast<kind>(of - std::begin(kinds));
  auto rest = std::vector<std::string>{parts.begin() + 2, parts.end()};
  // A tenant stands first, where it is not the usual one.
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
  auto number = rest.empty() ? std::nullopt : number_in(rest[0]);
  auto in_map = [this](auto& all, const std::string& key) {
    auto one = all.find(key);
    return one == all.end() ? std::nullopt
                            : std::optional{describe(one->first, one->second)};
  };
  auto in_readers = [this](auto& all, const std::string& key,
                           const std::string& name) {
    auto read = all.find(key);
    if (read == all.end())
      return std::optional<live_actor>{};
    auto one = read->second.find(name);
    return one == read->second.end()
             ? std::nullopt
             : std::optional{describe(read->first, one->first, one->second)};
  };
  switch (which) {
  case of_wheel:
  case of_janitor:
    if (!rest.empty())
      return std::nullopt;
    return describe(which, which == of_wheel ? plain(all_.wheel)
                                             : plain(all_.janitor));
  case of_transactions: {
    std::optional<live_actor> out;
    if (rest.size() == 1 && number && *number != 0)
      transactions_.each(*number - 1,
                         [&](uint64_t first, const caf::actor& who) {
                           if (first == *number)
                             out = transaction(first, who);
                           return false;
                         });
    return out;
  }
  case of_groups:
    return take_tenant(2)
             ? in_readers(all_.groups, directory::queue_key(tenant, rest[0]),
                          rest[1])
             : std::nullopt;
  case of_label_groups:
    return take_tenant(3)
             ? in_readers(all_.labelled_groups,
                          directory::labels_key(tenant, {rest[0], rest[1]}),
                          rest[2])
             : std::nullopt;
  case of_kvs:
    return take_tenant(0) ? in_map(all_.kvs, directory::kv_key(tenant))
                          : std::nullopt;
  case of_leases:
    return number && rest.size() == 2
             ? in_map(all_.leases, directory::lease_key(*number, rest[1]))
             : std::nullopt;
  case of_partitions: {
    auto key = number && rest.size() == 1 ? all_.partition_names.find(*number)
                                          : all_.partition_names.end();
    return key == all_.partition_names.end()
             ? std::nullopt
             : in_map(all_.partitions, key->second);
  }
  case no_kind:
    break;
  }
  return std::nullopt;
}

std::string loaded_actors::name_of(const caf::actor_addr& who) const {
  auto text = [](const live_actor& found) {
    return std::string{found.kind} + " " + found.name;
  };
  auto is = [&](auto& handle) { return handle && handle.address() == who; };
  if (is(all_.wheel))
    return std::string{kinds[of_wheel]};
  if (is(all_.janitor))
    return std::string{kinds[of_janitor]};
  for (auto& [key, one] : all_.partitions)
    if (is(one.who))
      return text(describe(key, one));
  for (auto& [key, one] : all_.leases)
    if (is(one.who))
      return text(describe(key, one));
  for (auto& [key, one] : all_.kvs)
    if (is(one.who))
      return text(describe(key, one));
  for (auto& [read, groups] : all_.groups)
    for (auto& [name, one] : groups)
      if (is(one.who))
        return text(describe(read, name, one));
  for (auto& [read, groups] : all_.labelled_groups)
    for (auto& [name, one] : groups)
      if (is(one.who))
        return text(describe(read, name, one));
  return std::string{kinds[of_transactions]};
}

} // namespace queen::actors
