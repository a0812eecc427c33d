// Finds the dead letters of an ordered queue whose message has been appended to
// its partition again, by a replay or by a push with the same transaction id.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

#include <set>
#include <vector>

namespace queen::actors::diagnostics {

/// All searches of one instance share its limits.
class later_copies {
public:
  later_copies(const persistence::store& store, size_t messages_max,
               size_t bytes_max)
    : store_(store), messages_left_(messages_max), bytes_left_(bytes_max) {}

  /// Ids of dead letters. Those in neither set have no copy.
  struct outcome {
    std::set<domain::uuid> found; // their group receives a copy
    /// A later message was beyond the limits, has been erased, or is a replay
    /// that does not record its origin.
    std::set<domain::uuid> unknown;
  };
  outcome find(domain::queue_id queue,
               const std::vector<domain::dead_letter_row>& letters);

private:
  const persistence::store& store_;
  size_t messages_left_, bytes_left_;
};

} // namespace queen::actors::diagnostics
