// What the restored cluster says about the timers of a lost history.

#pragma once

#include "net/ctl/command_context.hpp"
#include "net/ctl/resubmit/planner.hpp"

namespace queen::ctl::resubmit {

std::string timer_target(const change& timer);

/// Timers fire by the cluster clock, which also stamps each write of a key.
time_us read_cluster_clock(command_context& ctx);

int64_t remaining_ms(const change& timer, time_us now);

/// Whether the cluster stores this timer, and has not fired it. The later runs
/// of a recurring timer have other message ids than in the lost history.
bool is_pending(command_context& ctx, const change& timer);

bool is_key_in_use(command_context& ctx, const change& timer);

} // namespace queen::ctl::resubmit
