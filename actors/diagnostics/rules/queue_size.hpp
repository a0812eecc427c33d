// The rules `queue-full` and `queue-filling`: finds queues that are close to
// their size limit, and explains what fills them.

#pragma once

#include "actors/diagnostics/rules/rules.hpp"

namespace queen::actors::diagnostics {

/// Returns the facts of those `queues` that are at 80% of their limit or more.
std::vector<size_facts> read_sizes(const persistence::store& store,
                                   domain::time_us now,
                                   std::span<const domain::queue_record> queues,
                                   const row_limits& limits);

void find_full_queues(const facts& input, std::vector<finding>& out);
void find_filling_queues(const facts& input, std::vector<finding>& out);

/// Whether `find_full_queues` reports the queue.
bool is_reported_full(const facts& input, std::string_view queue);

} // namespace queen::actors::diagnostics
