// The rule `retention-off`: finds retention times that are stored but do not
// apply, as they did not before format level 11 without `retentionEnabled`.

#pragma once

#include "actors/diagnostics/rules/rules.hpp"

namespace queen::actors::diagnostics {

/// Whether the queue has a configured retention time that is disabled.
bool is_retention_off(const domain::queue_record& queue);

bool has_retention_off(const facts& input);
void find_retention_off(const facts& input, std::vector<finding>& out);

} // namespace queen::actors::diagnostics
