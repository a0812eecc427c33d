// Remembers for a while which consumer groups read a queue that was deleted.
// If the queue is created again, such a group is not a newcomer that skips what
// was pushed before its first pop: it reads the new queue from the start.

#pragma once

#include "actors/domain/stored_rows.hpp"

namespace queen::actors::former_groups {

inline constexpr domain::time_us retention_us = 600ll * 1000000;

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
