// The parts of a pop that a broker may ignore: its name in the Queen-Pop-Id
// header, and `onceField`.

#pragma once

#include "net/api/request_context.hpp"
#include "persistence/format_level.hpp"

namespace queen::net {

/// Call when the rest of the pop has been read. Errors: bad_request.
result<void> read_pop_hints(const request_context& request,
                            std::optional<std::string> once_field,
                            domain::pop& pop);

/// Removes the hints that a Raft group at this level cannot carry, so that they
/// neither raise its level nor fail the request.
void limit_pop_hints(domain::command& command, format_level level);

} // namespace queen::net
