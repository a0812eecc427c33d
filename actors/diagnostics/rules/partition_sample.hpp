// Chooses which partitions of a large queue the diagnostic rules examine. The
// first partitions of an unordered queue hold only its oldest messages, which
// are usually completed, so they say nothing about the rest.

#pragma once

#include "actors/query/positions.hpp"

#include <vector>

namespace queen::actors::diagnostics {

/// Returns disjoint ranges in ascending order, with at most `limit` partitions
/// in total: all partitions if there are no more. Otherwise the ranges are
/// spread evenly, from the oldest partition to the newest.
std::vector<queries::partition_range>
sample_partitions(const persistence::store& store, domain::queue_id queue,
                  size_t limit);

} // namespace queen::actors::diagnostics
