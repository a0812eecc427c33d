// The rules for an upgrade that is not finished.

#pragma once

#include "actors/diagnostics/rules/rules.hpp"

namespace queen::actors::diagnostics {

bool awaits_raise(const facts& input);
void find_pending_raise(const facts& input, std::vector<finding>& out);
bool has_refused_workers(const facts& input);
void find_refused_workers(const facts& input, std::vector<finding>& out);

} // namespace queen::actors::diagnostics
