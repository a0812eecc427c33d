// The names that each route's description declares, for error messages.

#pragma once

#include <span>
#include <string>
#include <string_view>

namespace queen::net::openapi {

/// The location of a route's query parameters.
inline constexpr std::string_view in_query = "?";

/// `location` is `in_query`, empty for the body's own members, or the path of
/// an object without its indexes, such as `steps[].kv[]`. Thread-safe.
std::span<const std::string> known_names(std::string_view operation_id,
                                         std::string_view location);

} // namespace queen::net::openapi
