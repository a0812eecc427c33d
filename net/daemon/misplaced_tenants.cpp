#include "net/daemon/misplaced_tenants.hpp"

#include "actors/domain/rows.hpp"
#include "actors/protocol/events.hpp"
#include "actors/protocol/tenant_guard.hpp"
#include "config/ensure.hpp"

#include <set>

#include <spdlog/spdlog.h>

namespace queen::net {

namespace {

/// The tenants that have queues or keys, with one seek for each.
std::set<domain::uuid> stored_tenants(const persistence::store& store) {
  using namespace domain::key;
  std::set<domain::uuid> tenants;
  // These keys begin with one byte for the table, and then the tenant.
  for (const auto& sample : {queues_of({}), kv_of({}, {})}) {
    auto from = sample.substr(0, 1);
    const auto end = prefix_end(from);
    while (from < end) {
      const auto rows = store.scan(from, end);
      rows->seek(from);
      if (!rows->valid())
        break;
      domain::uuid tenant;
      const auto key = rows->key();
      ENSURE(key.size() > tenant.bytes.size());
      std::copy_n(key.begin() + 1, tenant.bytes.size(), tenant.bytes.begin());
      if (!actors::events::is_storage_tenant(tenant))
        tenants.insert(tenant);
      from = prefix_end(key.substr(0, 1 + tenant.bytes.size()));
    }
  }
  return tenants;
}

} // namespace

result<void> warn_of_misplaced_tenants(actors::node& node) {
  auto* guard = node.tenants();
  if (!guard || node.groups() == 1)
    return {};
  return persistence::catch_read_failure([&]() -> result<void> {
    for (uint32_t group = 0; group < node.groups(); ++group)
      for (const auto& tenant : stored_tenants(node.store(group))) {
        const auto placed = guard->placement().group_of(tenant);
        if (placed == group)
          continue;
        spdlog::warn("tenant {0} has data in Raft group {1}, but its requests "
                     "go to group {2}; to use that data, list {0}={1} in "
                     "QUEEN_TENANT_GROUPS on every node",
                     to_string(tenant), group, placed);
        if (!actors::has_tenant_data(node.store(placed), tenant))
          guard->add_stranded(tenant);
      }
    return {};
  });
}

} // namespace queen::net
