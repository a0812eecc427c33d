// Whether a token (RFC 7519) is good, and for whom it speaks. A function of the
// token, the keys and the time.

#pragma once

#include "net/http/access/identity.hpp"
#include "net/http/access/token_keys.hpp"

#include <variant>

namespace queen::net {

struct token_rules {
  std::string algorithm = "HS256"; // RS256 means all RS*; auto: all with keys
  std::string issuer, audience;    // empty: any
  int64_t skew_s = 30;
  std::string role_claim = "role", roles_claim = "roles", tenant_claim;
  // The values that mean the roles.
  std::string admin = "admin", read_write = "read-write",
              read_only = "read-only", write_only = "write-only";
};

struct denial {
  unsigned status = 401;
  std::string text;
  bool unknown_key = false; // a newer key set may have it
};

/// `keys` with ids are a key set: a token names its own, or means the first of
/// its kind. A valid token with `exp` sets `expires_s`, skew included.
std::variant<identity, denial> check_token(std::string_view token,
                                           const std::vector<token_key>& keys,
                                           const token_rules& rules,
                                           int64_t now_s,
                                           double* expires_s = nullptr);

/// Of an `Authorization` header: `Bearer <token>`, or the token alone.
std::string_view token_in(std::string_view header);

} // namespace queen::net
