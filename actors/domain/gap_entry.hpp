// How a log entry names the recovery whose gap in key versions it leaves
// (due_gap.hpp). Below level 10 the effect has no field for the cluster id, so
// 0.11.0 put it into the entry's request id.

#pragma once

#include "actors/domain/effects.hpp"

namespace queen::domain {

/// `gap` with the cluster id that its entry names; nil before version 0.11.0.
inline skip_versions named_gap(skip_versions gap, const uuid& request_id) {
  if (gap.cluster.nil())
    gap.cluster = request_id;
  return gap;
}

} // namespace queen::domain
