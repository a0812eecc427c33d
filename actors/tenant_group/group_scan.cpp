#include "actors/tenant_group/group_scan.hpp"

#include "actors/consumer_group/subscriptions.hpp"
#include "actors/domain/stored_rows.hpp"

namespace queen::actors {

using domain::partition_id;
namespace key = domain::key;

namespace {

constexpr size_t rows_per_seek = 16; // the cost of a seek, in rows

void spend(size_t& rows, size_t used) {
  rows -= std::min(rows, used);
}

bool has_row(const persistence::store& store, const std::string& prefix) {
  const auto rows = store.scan(prefix, key::prefix_end(prefix));
  rows->seek(prefix);
  return rows->valid();
}

} // namespace

void group_scan::change_subscription(const persistence::store& store,
                                     const std::string& name) {
  if (move_ && move_->partition)
    return;
  const bool erased = erases_subscriptions();
  auto stored = stored_subscription(store, tenant_, name, group_);
  // After a seek, the current filter applies to all redelivered messages.
  if (!stored || (move_ && !erased && stored->where_since == 0))
    return;
  // The default group of a job queue always starts at the oldest job.
  if (subscribe_ && group_ == domain::queue_mode_group &&
      !only_holds_pause(*stored))
    return;
  if (move_) {
    stored->where_before.clear();
    stored->older_filters.clear();
    stored->where_since = 0;
  }
  if (subscribe_) {
    stored->mode = domain::subscription_mode::timestamp;
    stored->from = subscribe_->from;
  }
  changes_.emplace_back(
    domain::change_group{tenant_, std::move(*stored), erased});
}

// A seek that finds no partition fails, and creates no group.
void group_scan::subscribe_new_group(const persistence::store& store,
                                     const domain::queue_record& queue) {
  if (last_partition_ != 0 && group_ != domain::queue_mode_group &&
      !subscription_of(store, queue, group_))
    changes_.emplace_back(domain::change_group{
      tenant_, seek_subscription(queue.name, group_), false});
}

// What a deleted consumer group has in a queue, apart from its partitions.
void group_scan::erase_queue_state(const persistence::store& store,
                                   domain::queue_id queue) {
  // A removal of partitions may write this cursor before the deletion applies.
  const auto cursors = key::cursors_of(queue, group_);
  if (store.get(key::accounts(queue)) && has_row(store, cursors))
    changes_.emplace_back(
      domain::erase_cursor{queue, domain::no_partition, group_, {}});
  if (!move_->keeps_subscription && store.get(key::flow(queue, group_)))
    changes_.emplace_back(domain::put_flow{queue, group_, std::nullopt});
}

// Deleting a consumer group affects only the partitions where it has a cursor.
bool group_scan::scan_partitions(const persistence::store& store,
                                 domain::queue_id queue, size_t& rows) {
  auto prefix =
    deletes() ? key::cursors_of(queue, group_) : key::partitions_of(queue);
  auto iterator = store.scan(prefix, key::prefix_end(prefix));
  spend(rows, rows_per_seek);
  iterator->seek(deletes() ? key::cursor(queue, group_, last_partition_ + 1)
                           : key::partition(queue, last_partition_ + 1));
  for (; iterator->valid(); iterator->next()) {
    if (rows == 0)
      return false;
    --rows;
    domain::queue_id owner = 0;
    std::string group;
    if (deletes()
          ? key::parse_cursor(iterator->key(), owner, group, last_partition_)
          : key::parse_partition(iterator->key(), owner, last_partition_))
      partitions_.push_back({queue, last_partition_});
  }
  return true;
}

// Label subscriptions are stored under names that no queue can have. A deletion
// or a new start time also reaches the subscriptions to missing queues.
bool group_scan::scan_labels(const persistence::store& store,
                             queue_table& queues, size_t& rows) {
  const bool all_names = erases_subscriptions() || subscribe_;
  auto prefix = key::groups_from(tenant_, all_names ? "" : label_name_prefix);
  auto iterator = store.scan(prefix, key::prefix_end(prefix));
  spend(rows, rows_per_seek);
  for (iterator->seek(label_row_.value_or(prefix)); iterator->valid();) {
    if (rows == 0) {
      label_row_ = iterator->key();
      return false;
    }
    domain::uuid tenant;
    std::string name, group;
    if (!key::parse_group(iterator->key(), tenant, name, group))
      return true;
    if (!queues.find(tenant_, name))
      change_subscription(store, name);
    // Skip the remaining consumer groups of this name.
    iterator->seek(key::prefix_end(key::groups_of(tenant_, name)));
    spend(rows, rows_per_seek);
  }
  return true;
}

bool group_scan::step(const persistence::store& store, queue_table& queues,
                      size_t rows) {
  rows = std::max(rows, 2 * rows_per_seek); // guarantees progress
  while (!queues_done_) {
    auto queue = queue_ ? queues.find(tenant_, *queue_)
                        : queues.from(tenant_, current_queue_);
    if (!queue) {
      if (queue_ && erases_subscriptions())
        change_subscription(store, *queue_);
      break;
    }
    if (current_queue_ != queue->record.name || !queue_started_) {
      current_queue_ = queue->record.name;
      queue_started_ = true;
      last_partition_ = 0;
      if (!queues.erases_groups(tenant_, current_queue_))
        change_subscription(store, current_queue_);
      if (deletes())
        erase_queue_state(store, queue->record.id);
    }
    if (move_ && move_->partition) {
      if (auto id = domain::read_row<uint64_t>(
            store, key::partition_by_name(queue->record.id, *move_->partition)))
        partitions_.push_back({queue->record.id, *id});
      return true;
    }
    if (move_ && !scan_partitions(store, queue->record.id, rows))
      return false;
    if (move_ && !deletes())
      subscribe_new_group(store, queue->record);
    spend(rows, 1);
    if (queue_)
      return true;
    // The smallest name after this one.
    current_queue_.push_back('\0');
    queue_started_ = false;
    if (rows == 0)
      return false;
  }
  queues_done_ = true;
  return queue_ || scan_labels(store, queues, rows);
}

} // namespace queen::actors
