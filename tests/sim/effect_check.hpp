// Checks that every effect is true at its position in the log. It keeps a
// replica of one Raft group, and judges each committed entry against the rows
// that all earlier entries have left there.

#pragma once

#include "actors/replication/applier/applier_state.hpp"
#include "tests/sim/checkers/history.hpp"
#include "tests/support/memory_store.hpp"

#include <map>

namespace queen::sim {

class effect_check {
public:
  /// Starts with a copy of `source`.
  explicit effect_check(const persistence::store& source);

  /// Entries must come in log order.
  complaints add(uint64_t index, const domain::log_entry& entry);

private:
  class entry_rules;

  struct key_write {
    domain::version_t version = 0;
    bool erased = false;
  };

  void remember(const domain::log_entry& entry);

  persistence::memory_store store_;
  actors::applier_state applier_{store_};
  /// The row key of each timer, by the message id that it has promised.
  std::map<domain::uuid, std::string> timer_rows_;
  std::map<std::string, key_write> last_writes_; // by row key
};

} // namespace queen::sim
