// Several survivors derive their cluster id without a leader, so two forced
// recoveries of one cluster can get the same id. Each leader during a recovery
// therefore proposes a random recovery id, and the first that commits names the
// history. Nodes with different recovery ids are foreign to each other.

#pragma once

#include "actors/domain/rows.hpp"

namespace queen::actors {

/// The meta row of Raft group 0 that has the id as text.
inline std::string recovery_id_key(const domain::uuid& cluster) {
  return domain::key::meta("recovery " + to_string(cluster));
}

} // namespace queen::actors
