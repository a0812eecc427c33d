// Remembers for a while which consumer groups read a queue that was deleted.
// If the queue is created again, such a group is not a newcomer that skips what
// was pushed before its first pop: it reads the new queue from the start.
// From format level 11 on, a deletion keeps the subscriptions instead.

#pragma once

#include "actors/domain/stored_rows.hpp"
#include "persistence/format_level.hpp"

#include <vector>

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

/// The groups that are remembered for this queue.
inline std::vector<std::string> list(const persistence::store& store,
                                     const domain::queue_record& queue,
                                     domain::time_us now) {
  std::vector<std::string> groups;
  const auto name_size = former_group_row("").size();
  const auto rows = domain::scan_prefix(
    store, former_group_row(domain::key::groups_of(queue.tenant, queue.name)));
  for (; rows->valid(); rows->next()) {
    domain::uuid tenant;
    std::string queue_name, group;
    if (!domain::key::parse_group(rows->key().substr(name_size), tenant,
                                  queue_name, group))
      throw persistence::read_failure{
        error{errc::damaged, "invalid key of a deleted queue's group"}};
    const auto expires_at = domain::stored_row<uint64_t>(rows->value());
    if (static_cast<domain::time_us>(expires_at) > now)
      groups.push_back(std::move(group));
  }
  return groups;
}

} // namespace queen::actors::former_groups
