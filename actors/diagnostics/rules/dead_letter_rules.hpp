// The diagnostic rules about dead letters, and when they suggest a replay.

#pragma once

#include "actors/diagnostics/rules/rules.hpp"

namespace queen::actors::diagnostics {

bool has_old_dead_letters(const facts& input);
void find_new_dead_letters(const facts& input, std::vector<finding>& out);
void find_old_dead_letters(const facts& input, std::vector<finding>& out);

} // namespace queen::actors::diagnostics
