#include "actors/tenant_group/directory.hpp"

#include <cstring>

namespace queen::actors {

namespace {

constexpr size_t tenant_id_bytes = sizeof(domain::uuid::bytes);

// The number is a varint, so that most keys fit in a string without an
// allocation.
std::string numbered_key(directory::table table, uint64_t number,
                         std::string_view name) {
  std::string key;
  key.push_back(static_cast<char>(table));
  for (; number >= 0x80; number >>= 7)
    key.push_back(static_cast<char>(number | 0x80));
  key.push_back(static_cast<char>(number));
  key.append(name);
  return key;
}

std::string with_tenant_suffix(std::string key, const domain::uuid& tenant) {
  key.append(reinterpret_cast<const char*>(tenant.bytes.data()),
             tenant_id_bytes);
  return key;
}

} // namespace

std::string directory::partition_key(domain::queue_id queue,
                                     std::string_view name) {
  return numbered_key(table::partitions, queue, name);
}

std::string directory::lease_key(domain::partition_id partition,
                                 std::string_view group) {
  return numbered_key(table::leases, partition, group);
}

std::string directory::kv_key(const domain::uuid& tenant) {
  return with_tenant_suffix(std::string(1, static_cast<char>(table::kvs)),
                            tenant);
}

std::string directory::queue_key(const domain::uuid& tenant,
                                 std::string_view queue) {
  return with_tenant_suffix(numbered_key(table::groups, queue.size(), queue),
                            tenant);
}

std::string directory::labels_key(const domain::uuid& tenant,
                                  const labels& selector) {
  auto name = name_of(selector);
  return with_tenant_suffix(
    numbered_key(table::label_groups, name.size(), name), tenant);
}

directory::numbered_name directory::parse_numbered(std::string_view key) {
  uint64_t number = 0;
  for (size_t i = 1;; ++i) {
    const auto byte = static_cast<uint8_t>(key.at(i));
    number |= uint64_t{byte & 0x7fU} << 7 * (i - 1);
    if (byte < 0x80)
      return {number, key.substr(i + 1)};
  }
}

directory::source directory::parse_source(std::string_view key) {
  auto [name_size, rest] = parse_numbered(key);
  source parsed{{}, rest.substr(0, name_size)};
  std::memcpy(parsed.tenant.bytes.data(), rest.data() + name_size,
              tenant_id_bytes);
  return parsed;
}

domain::uuid directory::parse_kv(std::string_view key) {
  domain::uuid tenant;
  std::memcpy(tenant.bytes.data(), key.data() + 1, tenant_id_bytes);
  return tenant;
}

size_t directory::source_key_size(std::string_view group_key) {
  const auto [name_size, rest] = parse_numbered(group_key);
  return group_key.size() - rest.size() + name_size + tenant_id_bytes;
}

} // namespace queen::actors
