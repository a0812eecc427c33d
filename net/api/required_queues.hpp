// The Queen-Require-Queues header: the request fails instead of creating one of
// these queues with default options.

#pragma once

#include "net/api/request_context.hpp"

namespace queen::net {

/// Marks the listed queues that the command pushes to, sets a timer for or pops
/// from. Other names are ignored, so a token learns nothing outside its scope.
void add_required_queues(const request_context& request,
                         domain::command& command);

} // namespace queen::net
