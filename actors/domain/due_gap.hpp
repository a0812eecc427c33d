// The record that a Raft group still needs the gap in key versions of a forced
// recovery. Each survivor writes it to its stores at boot, snapshots carry it
// to the other members, and applying the gap erases it. Every node that can be
// elected therefore knows whether to propose the gap, whatever its settings.

#pragma once

#include "actors/domain/effects.hpp"
#include "persistence/store/store.hpp"

#include <optional>
#include <vector>

namespace queen::domain {

struct due_gap {
  uuid cluster = {}; // the id that the recovery chose
  /// Of the survivor's last entry. Its log may have gaps of earlier recoveries.
  uint64_t last_term = 0;

  /// The meta row, whose value is `last_term`.
  std::string key() const;
};

/// Removes the gap that an entry of this term leaves with this effect, which
/// must come from `named_gap`. It counts only for the cluster that it names.
std::optional<due_gap> take_left_gap(std::vector<due_gap>& gaps, uint64_t term,
                                     const skip_versions& effect);

/// Includes those of recoveries that were never committed to the FORMAT file,
/// until the boot has erased them. Throws persistence::read_failure.
std::vector<due_gap> due_gaps(const persistence::store& store);

} // namespace queen::domain
