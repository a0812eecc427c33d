// Checks that nothing depends on a lucky write. The next push wakes a forgotten
// partition and the next put a forgotten watch, so the check holds all new
// requests back, and schedules fairly.

#pragma once

#include "tests/sim/checkers/history.hpp"

namespace queen::sim {

class world;

/// Lets time pass. Reports each request and timer that could have completed
/// for 100 ms and has not. Precondition: no faults remain.
complaints check_liveness(world& cluster);

} // namespace queen::sim
