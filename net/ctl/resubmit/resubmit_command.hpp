// `queenctl archive resubmit`: connects the planner and the executor to the
// command line.

#pragma once

#include "net/ctl/command_context.hpp"

namespace queen::ctl::resubmit {

int run_command(command_context& ctx);

} // namespace queen::ctl::resubmit
