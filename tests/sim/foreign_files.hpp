// Files that were in a data directory before the node, under names that the
// node uses too. It must never change them.

#pragma once

#include "tests/support/simulated_disk.hpp"

namespace queen::sim {

void create_foreign_files(persistence::simulated_disk& disk);
bool has_foreign_files(persistence::simulated_disk& disk);

} // namespace queen::sim
