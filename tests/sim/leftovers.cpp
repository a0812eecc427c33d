#include "tests/sim/leftovers.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/events.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/world.hpp"

namespace queen::sim {

namespace {

// Idle subscriptions expire after 10 minutes. The remains of a deleted queue,
// outcomes and acks expire 15 minutes later.
constexpr int64_t all_windows_us = 30 * 60 * second;
// Tables: meta, kv version, kv forgotten, outcome; and the changes of watched
// namespaces, for a day; fences, for 30 days.
constexpr std::string_view may_stay = "MvfrWwb";
// The expiry index lists a removed trace until it would have expired.
constexpr std::string_view trace_tables = "Ty";

/// Events are kept for 30 days.
bool is_event(std::string_view key) {
  domain::uuid tenant;
  std::string ns, name;
  return domain::key::parse_kv(key, tenant, ns, name) &&
         actors::events::is_storage_tenant(tenant);
}

bool stays(std::string_view key) {
  domain::time_us at = 0;
  std::string row;
  if (domain::key::parse_expiry_index(key, at, row)) {
    if (trace_tables.find(row.front()) != std::string_view::npos)
      return true;
    key = row;
  }
  return may_stay.find(key.front()) != std::string_view::npos || is_event(key);
}

template <class Visit>
void each_key(const persistence::store& store, const std::string& prefix,
              Visit visit) {
  auto rows = store.scan(prefix, domain::key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid(); rows->next())
    visit(rows->key());
}

std::vector<domain::command>
deletion_commands(world& cluster, const persistence::store& store) {
  std::vector<domain::command> out;
  each_key(store, domain::key::all_queues(), [&](std::string_view key) {
    domain::delete_queue request;
    if (domain::key::parse_queue(key, request.tenant, request.queue))
      out.push_back(std::move(request));
  });
  // A subscription lasts until its group is deleted.
  each_key(
    store, domain::key::groups_of({}, "").substr(0, 1),
    [&](std::string_view key) {
      domain::move_group request;
      request.to = domain::group_target::nowhere;
      std::string source;
      if (!domain::key::parse_group(key, request.tenant, source, request.group))
        return;
      out.push_back(std::move(request));
    });
  each_key(store, "k", [&](std::string_view key) {
    if (is_event(key))
      return;
    domain::transaction request;
    request.request_id = cluster.fresh_uuid();
    request.kind = domain::request_kind::kv;
    domain::kv_op erase;
    erase.kind = domain::kv_op_kind::erase;
    if (!domain::key::parse_kv(key, request.tenant, erase.ns, erase.key))
      return;
    request.kv.push_back(std::move(erase));
    out.push_back(std::move(request));
  });
  return out;
}

} // namespace

complaints check_leftovers(world& cluster) {
  complaints out;
  // Twice, because a timer may recreate a queue.
  for (int round = 0; round < 2; ++round) {
    for (uint32_t group = 0; group < cluster.groups(); ++group)
      if (auto leader = cluster.leader_of(group))
        for (auto& request :
             deletion_commands(cluster, leader->node()->store(group)))
          cluster.insist(request);
    cluster.run_until(cluster.now_us() + 5 * second);
  }
  cluster.run_until(cluster.now_us() + all_windows_us);
  for (uint32_t group = 0; group < cluster.groups(); ++group)
    if (auto leader = cluster.leader_of(group)) {
      std::map<char, size_t> left;
      each_key(leader->node()->store(group), "", [&](std::string_view key) {
        if (!stays(key))
          ++left[key.front()];
      });
      for (auto& [table, count] : left)
        out.push_back(std::to_string(count) + " rows of table " + table +
                      " are left when everything is deleted");
    }
  return out;
}

} // namespace queen::sim
