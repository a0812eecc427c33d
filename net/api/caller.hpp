// Records the caller's identity in a command, for audit events and lease
// listings.

#pragma once

#include "net/api/node_task.hpp"

#include <memory>

namespace queen::net {

/// The size limit of the Queen-Worker header.
inline constexpr size_t worker_bytes_max = 128;

/// Adds the token's subject to a command that records one. The subject is left
/// out if a member of the Raft group could not decode it, so that it never
/// raises the format level.
void add_caller(domain::command& command, const std::string& subject,
                const actors::node& node, uint32_t group);

} // namespace queen::net
