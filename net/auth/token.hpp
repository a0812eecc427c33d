// Verifies a JSON Web Token (RFC 7519) and extracts the caller's identity.
// Pure.

#pragma once

#include "net/auth/identity.hpp"
#include "net/auth/token_keys.hpp"

#include <variant>

namespace queen::net {

struct token_rules {
  std::string algorithm = "HS256"; // RS256 accepts all RS*; auto accepts any
  std::string issuer, audience;    // empty: any
  int64_t skew_s = 30;
  std::string role_claim = "role", roles_claim = "roles", tenant_claim;
  // The claim values that grant each role.
  std::vector<std::string> admin{"admin"}, read_write{"read-write"},
    read_only{"read-only"}, write_only{"write-only"};
  std::string scope_claim; // required if set; empty: `queen`, which is optional
};

struct denial {
  unsigned status = 401;
  std::string text;
  bool unknown_key = false;      // a newer key set may have it
  bool wrong_public_key = false; // the signature fits none of the keys tried
};

/// If `keys` have ids, the token's `kid` selects one; without `kid` the first
/// key of the right kind is used. A valid token with `exp` sets `expires_s`,
/// including the allowed skew.
std::variant<identity, denial> check_token(std::string_view token,
                                           const std::vector<token_key>& keys,
                                           const token_rules& rules,
                                           int64_t now_s,
                                           double* expires_s = nullptr);

/// Extracts the token from an Authorization header. The `Bearer` scheme is
/// optional.
std::string_view bearer_token(std::string_view header);

} // namespace queen::net
