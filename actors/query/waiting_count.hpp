// How many messages wait for a filtered group, for lag and depth.

#pragma once

#include "actors/partition/group_filter.hpp"

namespace queen::actors {

/// `count_taken`, except that a range with an unreadable payload counts whole
/// and as approximate. Pops of the group report the error; monitoring has to
/// keep working and to show that the group is behind.
inline taken_messages count_waiting(const group_filter& filter,
                                    const block_reader& blocks,
                                    const filter_scope& scope,
                                    domain::offset_t from,
                                    domain::offset_t to) {
  auto taken = count_taken(filter, blocks, scope, from, to);
  if (taken)
    return *taken;
  taken_messages all;
  all.count = to - from;
  all.first = from;
  all.approximate = true;
  return all;
}

} // namespace queen::actors
