// The diagnostic rules about workflow runs. Each gives one finding per
// workflow, error or schedule.

#pragma once

#include "actors/diagnostics/rules/rules.hpp"

namespace queen::actors::diagnostics {

bool has_workflows(const facts& input);

void find_blocked_runs(const facts& input, std::vector<finding>& out);
void find_retrying_runs(const facts& input, std::vector<finding>& out);
void find_parked_runs(const facts& input, std::vector<finding>& out);
void find_stopped_schedules(const facts& input, std::vector<finding>& out);
void find_stalled_runs(const facts& input, std::vector<finding>& out);
void find_lost_timers(const facts& input, std::vector<finding>& out);
void find_unhandled_signals(const facts& input, std::vector<finding>& out);
void find_failed_runs(const facts& input, std::vector<finding>& out);
void find_old_failed_runs(const facts& input, std::vector<finding>& out);
void find_overdue_runs(const facts& input, std::vector<finding>& out);
void find_unsupported_runs(const facts& input, std::vector<finding>& out);

} // namespace queen::actors::diagnostics
