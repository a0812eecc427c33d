// Recounts what apply maintains for queues with a size limit or with removal of
// idle partitions, and looks for rows that belong to no partition.

#pragma once

#include "tests/sim/checkers/history.hpp"

namespace queen::sim {

class world;

/// Reads the leaders' stores. Call when the faults have been over for a while.
complaints check_accounts(world& cluster);

} // namespace queen::sim
