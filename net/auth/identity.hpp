// The authenticated caller of a request.

#pragma once

#include "actors/domain/ids.hpp"
#include "actors/domain/token_scope.hpp"
#include "net/auth/access_level.hpp"

#include <optional>
#include <string>

namespace queen::net {

struct identity {
  std::string subject;
  role roles = role::none;
  std::optional<domain::uuid> tenant; // from JWT_TENANT_CLAIM
  domain::token_scope scope = {};     // from JWT_SCOPE_CLAIM
  /// Below `feature::closed_by_default`, an omitted list allows every name.
  domain::token_scope level_10_scope = {};
  bool never_expires = false;
};

} // namespace queen::net
