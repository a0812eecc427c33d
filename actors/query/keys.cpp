#include "actors/query/keys.hpp"

#include "actors/domain/stored_rows.hpp"

namespace queen::actors::browse {

using namespace domain;
using persistence::store;

namespace {

constexpr uint64_t page_bytes_max = 4 << 20;

/// The table's byte and the tenant, which stand before the namespace.
std::string all_of(const uuid& tenant) {
  return key::kv_of(tenant, {}).substr(0, 1 + tenant.bytes.size());
}

} // namespace

std::vector<namespace_size> namespaces_of(const store& rows,
                                          const uuid& tenant) {
  std::vector<namespace_size> out;
  auto all = all_of(tenant);
  auto at = rows.scan(all, key::prefix_end(all));
  for (at->seek(all); at->valid(); at->next()) {
    uuid of;
    std::string ns, name;
    if (!key::parse_kv(at->key(), of, ns, name))
      continue;
    if (out.empty() || out.back().name != ns)
      out.push_back({std::move(ns), 0});
    ++out.back().keys;
  }
  return out;
}

key_page keys_of(const store& rows, time_us now, const uuid& tenant,
                 const key_filter& filter) {
  key_page out;
  auto all = key::kv_of(tenant, filter.ns);
  auto at = rows.scan(all, key::prefix_end(all));
  auto begin = std::max(filter.prefix, filter.after);
  for (at->seek(key::kv(tenant, filter.ns, begin)); at->valid(); at->next()) {
    uuid of;
    std::string ns, name;
    auto row = stored_row<kv_row>(at->value());
    if (!key::parse_kv(at->key(), of, ns, name) ||
        (!filter.after.empty() && name <= filter.after))
      continue;
    if (!name.starts_with(filter.prefix))
      break;
    bool expired = row.expires_at != 0 && row.expires_at <= now;
    if (expired && !filter.include_expired)
      continue;
    if (out.rows.size() == filter.limit || out.bytes >= page_bytes_max) {
      out.truncated = true;
      break;
    }
    if (filter.keys_only)
      row.value.clear();
    out.bytes += row.value.size();
    out.rows.push_back({std::move(name), std::move(row), expired});
  }
  return out;
}

} // namespace queen::actors::browse
