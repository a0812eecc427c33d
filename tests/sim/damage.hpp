// What a disk has lost or reads wrong when its node boots. The node says where,
// or has everything all the same: never less without a word.

#pragma once

#include "persistence/memory_store.hpp"
#include "persistence/simulated_disk.hpp"

#include <optional>
#include <string>

namespace queen::sim {

struct damage {
  std::string path; // that a refusal names; empty: there was nothing to spoil
  bool must_refuse = false;
  // What there was before, to be put back when the node has refused; a wrong
  // byte lasts until the next crash.
  std::optional<persistence::simulated_disk> disk;
  std::shared_ptr<const persistence::memory_volume::rows> store;
};

damage spoil(persistence::simulated_disk& disk,
             persistence::memory_volume& stores, uint64_t which);
/// Corrupts the last write to the log for good: one bit of it, or all of it by
/// zeros.
void corrupt_log_tail(persistence::simulated_disk& disk, uint64_t which);
void undo(const damage& done, persistence::simulated_disk& disk,
          persistence::memory_volume& stores);

} // namespace queen::sim
