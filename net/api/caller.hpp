// Records the caller's identity in a command, for audit events and lease
// listings.

#pragma once

#include "actors/domain/replies.hpp"

namespace queen::net {

/// The size limit of the Queen-Worker header.
inline constexpr size_t worker_bytes_max = 128;

/// Adds the token's subject to a command that records one.
void add_caller(domain::command& command, const std::string& subject);

} // namespace queen::net
