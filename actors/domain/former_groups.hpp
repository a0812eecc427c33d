// Remembers for a while which consumer groups read a queue that was deleted.
// If the queue is created again, such a group is not a newcomer that skips what
// was pushed before its first pop: it reads the new queue from the start.

#pragma once

#include "actors/domain/stored_rows.hpp"
#include "persistence/format_level.hpp"

namespace queen::actors::former_groups {

inline constexpr domain::time_us retention_us = 600ll * 1000000;
/// From this format level on, for a group that has popped the missing queue.
inline constexpr format_level long_retention_level = 10;
inline constexpr domain::time_us long_retention_us = 35 * 86400ll * 1000000;

/// Every message of a recreated queue is newer than this index.
inline constexpr uint64_t before_all = 1;

/// Whether the subscription records no start other than that of a former group.
inline bool has_former_start(const domain::group_record& subscription) {
  return subscription.mode == domain::subscription_mode::from_new &&
         subscription.since_index == before_all;
}

/// The row's value is its expiry time.
inline std::string former_group_row(std::string_view subscription_key) {
  return domain::key::meta(
    std::string{"former_group_"}.append(subscription_key));
}

inline bool contains(const persistence::store& store,
                     const domain::uuid& tenant, const std::string& queue,
                     const std::string& group, domain::time_us now) {
  auto expires_at = domain::read_row<uint64_t>(
    store, former_group_row(domain::key::group(tenant, queue, group)));
  return expires_at && static_cast<domain::time_us>(*expires_at) > now;
}

} // namespace queen::actors::former_groups
