#include "actors/query/keys.hpp"

#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"

namespace queen::actors::queries {

using namespace domain;
using persistence::store;

namespace {

constexpr uint64_t key_page_bytes_max = 4 << 20;

/// The key prefix before the namespace: table byte and tenant.
std::string tenant_kv_prefix(const uuid& tenant) {
  return key::kv_of(tenant, {}).substr(0, 1 + tenant.bytes.size());
}

} // namespace

std::vector<namespace_size> namespaces_of(const store& store,
                                          const uuid& tenant) {
  std::vector<namespace_size> out;
  const auto cursor = scan_prefix(store, tenant_kv_prefix(tenant));
  for (; cursor->valid(); cursor->next()) {
    uuid owner;
    std::string ns, name;
    if (!key::parse_kv(cursor->key(), owner, ns, name))
      continue;
    if (out.empty() || out.back().name != ns)
      out.push_back({std::move(ns), 0});
    ++out.back().keys;
  }
  return out;
}

key_page keys_of(const store& store, time_us now, const uuid& tenant,
                 const key_filter& filter) {
  key_page out;
  auto prefix = key::kv_of(tenant, filter.ns);
  auto cursor = store.scan(prefix, key::prefix_end(prefix));
  auto begin = std::max(filter.prefix, filter.after);
  for (cursor->seek(key::kv(tenant, filter.ns, begin)); cursor->valid();
       cursor->next()) {
    uuid owner;
    std::string ns, name;
    auto row = stored_row<kv_row>(cursor->value());
    if (!key::parse_kv(cursor->key(), owner, ns, name) ||
        (!filter.after.empty() && name <= filter.after))
      continue;
    if (!name.starts_with(filter.prefix))
      break;
    bool expired = row.expires_at != 0 && row.expires_at <= now;
    if (expired && !filter.include_expired)
      continue;
    if (out.rows.size() == filter.limit || out.bytes >= key_page_bytes_max) {
      out.truncated = true;
      break;
    }
    if (filter.keys_only || !decrypt_value(row.value, store.payload_key))
      row.value.clear();
    out.bytes += row.value.size();
    out.rows.push_back({std::move(name), std::move(row), expired});
  }
  return out;
}

} // namespace queen::actors::queries
