// A run with failures that stop no node: slow and one-way links, small disks,
// and nodes with different settings. They strike one at a time, so that the run
// can check what overlapping faults would excuse: terms, readiness, and the
// result of every request.

#pragma once

#include "tests/sim/run.hpp"

namespace queen::sim {

/// `trace` gets a line per message and per incident.
report run_gray_incidents(uint64_t seed, std::ostream* trace = nullptr);

} // namespace queen::sim
