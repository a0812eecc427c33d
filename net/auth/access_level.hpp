// Access control: each route requires a level, and each token carries roles.
// Levels are not ordered: a write-only token cannot read.

#pragma once

#include <cstdint>

namespace queen::net {

enum class access_level : uint8_t {
  anonymous,
  any_token, // even one without a role
  read_only,
  write_only,
  read_write,
  admin,
  monitor, // read_only of the default tenant, because it shows all tenants
  cluster  // admin of the default tenant, because it affects all tenants
};

/// A bit set, because a token may carry several roles.
enum class role : uint8_t {
  none = 0,
  read_only = 1,
  write_only = 2,
  read_write = 4,
  admin = 8
};
constexpr role operator|(role a, role b) {
  return static_cast<role>(static_cast<uint8_t>(a) | static_cast<uint8_t>(b));
}
constexpr bool has_any(role roles, role wanted_roles) {
  return (static_cast<uint8_t>(roles) & static_cast<uint8_t>(wanted_roles)) !=
         0;
}

constexpr bool permits(role roles, access_level level) {
  switch (level) {
  case access_level::anonymous:
  case access_level::any_token:
    return true;
  case access_level::read_only:
  case access_level::monitor:
    return has_any(roles, role::read_only | role::read_write | role::admin);
  case access_level::write_only:
    return has_any(roles, role::write_only | role::read_write | role::admin);
  case access_level::read_write:
    return has_any(roles, role::read_write | role::admin);
  case access_level::admin:
  case access_level::cluster:
    return has_any(roles, role::admin);
  }
  return false;
}

} // namespace queen::net
