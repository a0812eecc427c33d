// `queenctl cg flow`: shows, sets and removes a consumer group's flow policy.

#pragma once

#include "net/ctl/command_context.hpp"

namespace queen::ctl {

int manage_flow(command_context& ctx);

} // namespace queen::ctl
