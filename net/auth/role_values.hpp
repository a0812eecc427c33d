// Parses a JWT_ROLE_* setting into the claim values that grant its role. Pure.

#pragma once

#include <string>
#include <vector>

namespace queen::net {

/// `setting` is a JSON array of strings, or values separated by commas. An LDAP
/// name such as `cn=ops,dc=example` is not split. The whole text is always one
/// of the values, because up to 0.8.0 it was the only one.
std::vector<std::string> role_values(const std::string& setting);

} // namespace queen::net
