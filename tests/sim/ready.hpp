// Checks for missed wake-ups. Without faults, a pop may wait only if its queue
// is empty or a known rule holds the messages back: a lease, a delay or a
// window.

#pragma once

#include "actors/domain/commands.hpp"
#include "persistence/store/store.hpp"
#include "tests/sim/checkers/history.hpp"

#include <set>

namespace queen::sim {

class world;

/// Describes the positions from which the pop could be served.
std::vector<std::string> deliverable_to(const domain::pop& pop,
                                        const persistence::store& store,
                                        domain::time_us now);

/// Polled periodically. A message that is deliverable at two consecutive polls
/// was missed.
class ready_check {
public:
  /// Polls must be at least a few round trips apart.
  complaints poll(world& cluster);

private:
  std::set<std::string> before_;
};

} // namespace queen::sim
