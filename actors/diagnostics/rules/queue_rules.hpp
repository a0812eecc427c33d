// The diagnostic rules about consumer groups and timers.

#pragma once

#include "actors/diagnostics/rules/rules.hpp"

namespace queen::actors::diagnostics {

bool has_failing_jobs(const facts& input);
bool has_expiring_messages(const facts& input);
bool has_expired_messages(const facts& input);
bool has_unread_jobs(const facts& input);

bool has_deleted_declarations(const facts& input);
void find_deleted_declarations(const facts& input, std::vector<finding>& out);
void find_paused(const facts& input, std::vector<finding>& out);
void find_failing_jobs(const facts& input, std::vector<finding>& out);
void find_expiring_messages(const facts& input, std::vector<finding>& out);
void find_expired_messages(const facts& input, std::vector<finding>& out);
void find_abandoned(const facts& input, std::vector<finding>& out);
void find_unreported_overdue_runs(const facts& input,
                                  std::vector<finding>& out);
void find_unread(const facts& input, std::vector<finding>& out);
void find_unread_jobs(const facts& input, std::vector<finding>& out);
void find_timers(const facts& input, std::vector<finding>& out);
void find_stalled_groups(const facts& input, std::vector<finding>& out);
void find_lagging_groups(const facts& input, std::vector<finding>& out);
void find_partly_stalled_groups(const facts& input, std::vector<finding>& out);

} // namespace queen::actors::diagnostics
