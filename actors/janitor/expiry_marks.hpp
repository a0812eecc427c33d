// Once retention has deleted a message, no row shows that a consumer group
// still needed it. The entry with the trim therefore marks that group for the
// diagnostic rules. A mark is stored like an audit event, for three days.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace queen::actors {

/// Reserved: clients cannot use this namespace.
inline constexpr std::string_view expiry_marks_namespace = "!expired";

/// The marks to write with `trims`, which are all of `queue`, for its readers
/// and its former groups. A group's mark is renewed at most once a minute.
std::vector<domain::put_kv> mark_expiries(
  const persistence::store& store, const domain::queue_record& queue,
  std::span<const domain::trim_partition> trims, domain::time_us now);

/// When retention last deleted a message that the group had not consumed, to
/// within a minute; 0 if the group has no mark.
domain::time_us last_expiry(const persistence::store& store,
                            const domain::queue_record& queue,
                            const std::string& group, domain::time_us now);

} // namespace queen::actors
