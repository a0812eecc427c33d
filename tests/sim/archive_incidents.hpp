// A run in which things change around an archiving cluster: volumes roll back
// or vanish, shipping stalls, the bucket expires objects, clocks step, keys
// rotate, and an operator rebuilds, recovers and restores. archive_audit.hpp
// has the guarantees that are checked at random moments.

#pragma once

#include "tests/sim/run.hpp"

namespace queen::sim {

/// `trace` gets a line per message and per incident.
report run_archive_incidents(uint64_t seed, std::ostream* trace = nullptr);

} // namespace queen::sim
