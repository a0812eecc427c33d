// The diagnostic rules about PostgreSQL outboxes. Their thresholds are those of
// `queenctl outbox status`.

#pragma once

#include "actors/diagnostics/rules/rules.hpp"

namespace queen::actors::diagnostics {

bool has_outboxes(const facts& input);

void find_stopped_relays(const facts& input, std::vector<finding>& out);
void find_old_rows(const facts& input, std::vector<finding>& out);
void find_rejected_rows(const facts& input, std::vector<finding>& out);

} // namespace queen::actors::diagnostics
