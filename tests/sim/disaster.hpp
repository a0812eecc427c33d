// A run beyond the fault model: any number of members are corrupt, wiped,
// stale, full or slow, also while a node grows into a cluster, after a restore,
// during a repair and after a forced recovery. The cluster must either serve
// every acknowledged write, or serve nothing, keep every copy and say why. An
// operator then follows that advice, and service must return.
//
// Two losses leave no trace, and are left out: that of every disk, and the
// corruption of a log's last write on a majority, which looks like a torn
// write.

#pragma once

#include "tests/sim/run.hpp"

namespace queen::sim {

/// `trace` gets a line per message and per fault.
report run_disaster(uint64_t seed, std::ostream* trace = nullptr);

} // namespace queen::sim
