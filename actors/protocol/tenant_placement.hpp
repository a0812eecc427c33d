// Maps tenants to Raft groups. Pure; every node must compute the same result.

#pragma once

#include "actors/domain/ids.hpp"

#include <map>

namespace queen::actors {

class tenant_placement {
public:
  using pinned_tenants = std::map<domain::uuid, uint32_t>;

  tenant_placement(uint32_t groups, pinned_tenants pinned)
    : groups_(groups), pinned_(std::move(pinned)) {}

  /// The group that QUEEN_TENANT_GROUPS names, or else a hash of the id.
  uint32_t group_of(const domain::uuid& tenant) const {
    if (auto pinned = pinned_.find(tenant); pinned != pinned_.end())
      return pinned->second;
    const std::string_view bytes{
      reinterpret_cast<const char*>(tenant.bytes.data()), tenant.bytes.size()};
    return static_cast<uint32_t>(domain::id_hash(bytes) % groups_);
  }

  uint32_t groups() const { return groups_; }
  const pinned_tenants& pinned() const { return pinned_; }
  bool operator==(const tenant_placement&) const = default;

private:
  uint32_t groups_;
  pinned_tenants pinned_;
};

} // namespace queen::actors
