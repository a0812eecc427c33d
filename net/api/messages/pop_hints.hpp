// The parts of a pop that SDKs add: its name in the Queen-Pop-Id header, and
// `onceField`.

#pragma once

#include "net/api/request_context.hpp"

namespace queen::net {

/// Call when the rest of the pop has been read. Errors: bad_request.
result<void> read_pop_hints(const request_context& request,
                            std::optional<std::string> once_field,
                            domain::pop& pop);

} // namespace queen::net
