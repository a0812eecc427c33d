// Turns the time or entry that a user names into a bound for each Raft group.

#pragma once

#include "config/scalars.hpp"
#include "persistence/archive/archive_catalog.hpp"

namespace queen::actors {

struct entry_id {
  uint32_t group = 0;
  uint64_t index = 0;
};

/// A prefix of a group's log; by default all that the archive has.
struct replay_bound {
  uint64_t index = UINT64_MAX;
  domain::time_us stamp = INT64_MAX;
  /// The group had this entry soon after `stamp`, so its files must reach it
  /// or pass the stamp.
  uint64_t known_index = 0;

  bool includes(const persistence::archive_position& position) const {
    return position.index <= index && position.stamp <= stamp;
  }
};
using replay_bounds = std::vector<replay_bound>; // by group

/// A bad_request that ends with the restorable ranges.
error outside_archive(const persistence::archive_catalog& catalog,
                      const std::string& problem);

/// Errors, here and below: those of `outside_archive`; format_newer.
result<replay_bounds> bounds_until(const persistence::archive_catalog& catalog,
                                   domain::time_us time);
/// The other groups end at the entry's stamp.
result<replay_bounds> bounds_before(const persistence::archive_catalog& catalog,
                                    entry_id entry);
/// Up to and including the entries. A group that is not named ends where a
/// history, ordered by stamp and group, stood at the earliest of them.
result<replay_bounds>
bounds_through(const persistence::archive_catalog& catalog,
               const std::vector<entry_id>& entries);

} // namespace queen::actors
