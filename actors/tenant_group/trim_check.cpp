#include "actors/tenant_group/trim_check.hpp"

#include "actors/consumer_group/readers.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/tenant_group/lock_keys.hpp"

namespace queen::actors {

// Work in flight is always examined before the store, so work that applies
// meanwhile is found in one of them.
trim_check::trim_check(const persistence::store& store, const directory& loaded,
                       const row_locks& locks,
                       const domain::queue_record& queue,
                       const domain::queue_options& assumed,
                       domain::time_us now)
  : store_(store), loaded_(loaded), queue_(queue.id),
    policy_(retention_of(queue.options)),
    policy_changed_(policy_ != retention_of(assumed)), now_(now) {
  const auto is_subscribing = [&](const std::string& source) {
    return locks.is_in_use(lock_key::subscription(queue.tenant, source));
  };
  subscription_in_flight_ = is_subscribing(queue.name);
  for (const auto& selector : selectors_matching(labels_of(queue)))
    subscription_in_flight_ |= is_subscribing(name_of(selector));

  // The default group becomes a reader with its first claim.
  queue_readers claiming;
  if (const auto groups =
        loaded.groups.find(directory::queue_key(queue.tenant, queue.name));
      groups != loaded.groups.end())
    for (const auto& [name, actor] : groups->second)
      if (locks.is_in_use(lock_key::claims(queue.tenant, queue.name, name)))
        claiming.try_emplace(name);

  auto readers = readers_of(store, queue);
  readers.merge(claiming);
  for (auto& [name, subscription] : readers)
    groups_.push_back({name, std::move(subscription), std::nullopt});
}

bool trim_check::is_busy(domain::partition_id partition,
                         const std::string& group) const {
  const auto lease =
    loaded_.leases.find(directory::lease_key(partition, group));
  return lease != loaded_.leases.end() && !lease->second.is_idle();
}

bool trim_check::may_hide(const domain::trim_partition& trim,
                          const domain::partition_row& row,
                          const block_reader& blocks) const {
  if (policy_changed_)
    return false;
  if (trim.upto <= row.log_start || policy_.consumed_age == 0)
    return true;
  if (!subscription_in_flight_ &&
      trim.upto <= consumed_by_all(groups_, row, blocks))
    return true;
  return policy_.max_age != 0 && message_times{blocks, row}.created_at(
                                   trim.upto - 1) <= now_ - policy_.max_age;
}

trim_check::verdict trim_check::confirm(domain::trim_partition& trim) {
  const stored_blocks blocks{store_, queue_, trim.partition};
  const auto row = blocks.row();
  if (!row || (trim.upto <= row->log_start && trim.rows_from <= row->rows_from))
    return {};
  const bool erases = trim.rows_from > row->rows_from;
  auto erasable = trim.rows_from;
  for (auto& group : groups_) {
    const bool busy = erases && is_busy(trim.partition, group.name);
    const auto& cursor = group.cursor = domain::read_row<domain::cursor_record>(
      store_, domain::key::cursor(queue_, group.name, trim.partition));
    // It may be claiming from its cursor on, or extending its batch.
    if (busy)
      erasable =
        std::min(erasable, !cursor                  ? 0
                           : cursor->lease_id.nil() ? cursor->cursor
                                                    : cursor->batch_start);
  }
  erasable = std::min(erasable, first_leased(groups_, now_));
  if (!may_hide(trim, *row, blocks))
    trim.upto = row->log_start;
  else if (!erases || erasable == trim.rows_from)
    return {.advances = true};
  trim.rows_from = row->rows_from;
  trim.erased_bytes = 0;
  trim.list_at =
    std::clamp<domain::time_us>(now_ - policy_.shortest_age(), 1,
                                std::max<domain::time_us>(row->listed, 1));
  return {.shortened = true, .advances = trim.upto > row->log_start};
}

} // namespace queen::actors
