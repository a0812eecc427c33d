// How a log entry names the recovery whose gap in key versions it leaves
// (due_gap.hpp). Below level 10 the effect has no field for the cluster id, so
// the entry's request id carries it. Every version decodes that field, and uses
// it only to store a client's outcome, which a gap does not have.

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/domain/feature_levels.hpp"

#include <utility>

namespace queen::domain {

/// An entry that names `gap.cluster`, and needs no higher level for that.
inline log_entry gap_entry(skip_versions gap, format_level level) {
  log_entry entry;
  if (level < feature::recovery_id)
    entry.request_id = std::exchange(gap.cluster, {});
  entry.effects.emplace_back(gap);
  return entry;
}

/// `gap` with the cluster id that its entry names; nil before version 0.11.0.
inline skip_versions named_gap(skip_versions gap, const uuid& request_id) {
  if (gap.cluster.nil())
    gap.cluster = request_id;
  return gap;
}

} // namespace queen::domain
