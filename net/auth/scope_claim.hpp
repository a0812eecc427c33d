// Parses the scope claim of a token: `{"queues":[…],"groups":[…],"kv":[…]}`, as
// an object or as JSON text.

#pragma once

#include "actors/domain/token_scope.hpp"
#include "config/error.hpp"

#include <rapidjson/fwd.h>

namespace queen::net {

inline constexpr std::string_view default_scope_claim = "queen";

/// `claims` is the token's payload, and `name` a claim or a dotted path.
/// Without that claim the default one is read, so that renaming it widens no
/// token. Empty if the token has neither. Anything unexpected in the claim is
/// an error, because ignoring it would grant more than the issuer intended.
/// Errors: invalid_token.
result<std::optional<domain::token_scope::patterns>>
read_scope_claim(const rapidjson::Value& claims,
                 std::string_view name = default_scope_claim);

/// An omitted list grants nothing. `{}` states that the token has no scope.
domain::token_scope granted_scope(domain::token_scope::patterns lists);

} // namespace queen::net
