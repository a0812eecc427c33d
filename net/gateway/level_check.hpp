// Decides whether a request can be served at its Raft group's format level.

#pragma once

#include "net/api/route.hpp"

namespace queen::net {

/// The level in the Queen-Level header; 0 without one. Errors: bad_request.
result<format_level> read_client_level(const header_lookup& header);

/// `is_current`: this node has caught up, so it knows the group's level.
/// Errors: cluster_version, or no_leader if the level may be higher than this
/// node knows.
result<void> check_client_level(format_level client_level,
                                format_level group_level, bool is_current);

/// Whether the route is about nodes rather than about a tenant's data, and so
/// responds below the serving level too.
bool is_about_nodes(const route& target);

} // namespace queen::net
