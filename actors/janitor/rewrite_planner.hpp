// Plans the work that ends the use of plaintext and of old keys, in a Raft
// group that encrypts everything. Entries after a change of the active key use
// that key, so one pass over the KV values is enough. Its position is stored,
// and the next leader continues from there.

#pragma once

#include "actors/domain/effects.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors {

class rewrite_planner {
public:
  static constexpr size_t values_max = 256;
  /// A larger value gets a slice of its own.
  static constexpr size_t bytes_max = 1 << 20;

  /// A slice examines at most `rows_max` rows.
  rewrite_planner(const persistence::store& store, size_t rows_max)
    : store_(store), rows_max_(rows_max) {}

  /// The next slice, with plaintext values for `encrypt_entry`; none if the
  /// pass is complete. Call it again when that slice has applied.
  std::optional<domain::rewrite_values> next_slice();

  /// Only a new stored reply erases the expired ones, so an idle group would
  /// keep them. True at most once for each of their time ranges.
  bool finds_expired_outcomes(domain::time_us now);

private:
  const persistence::store& store_;
  size_t rows_max_;
  bool is_first_slice_ = true;
  uint64_t checked_range_ = 0;
};

} // namespace queen::actors
