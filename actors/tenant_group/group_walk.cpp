#include "actors/tenant_group/group_walk.hpp"

#include "actors/consumer_group/subscriptions.hpp"
#include "actors/domain/stored_rows.hpp"

namespace queen::actors {

using domain::partition_id;
namespace key = domain::key;

namespace {

constexpr size_t rows_a_scan = 16; // it takes as long to begin one

void spend(size_t& rows, size_t used) {
  rows -= std::min(rows, used);
}

} // namespace

void group_walk::change(const persistence::store& from,
                        const std::string& name) {
  if (move_ && move_->partition && filter_floors_)
    return;
  bool erased = leaves() && !move_->keeps_subscription;
  auto stored = stored_subscription(from, tenant_, name, group_);
  // After a seek the filter of now counts for all that comes again.
  if (!stored || (move_ && !erased && stored->where_since == 0))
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

// A group that leaves has nothing to leave where it has no cursor.
bool group_walk::walk_partitions(const persistence::store& from,
                                 domain::queue_id queue, size_t& rows) {
  auto prefix =
    leaves() ? key::cursors_of(queue, group_) : key::partitions_of(queue);
  auto at = from.scan(prefix, key::prefix_end(prefix));
  spend(rows, rows_a_scan);
  at->seek(leaves() ? key::cursor(queue, group_, after_ + 1)
                    : key::partition(queue, after_ + 1));
  for (; at->valid(); at->next()) {
    if (rows == 0)
      return false;
    --rows;
    domain::queue_id of = 0;
    std::string group;
    if (leaves() ? key::parse_cursor(at->key(), of, group, after_)
                 : key::parse_partition(at->key(), of, after_))
      places_.push_back({queue, after_});
  }
  return true;
}

// Subscriptions by labels are stored under names that no queue has.
bool group_walk::walk_labels(const persistence::store& from, size_t& rows) {
  auto all = key::groups_from(tenant_, label_name_start);
  auto at = from.scan(all, key::prefix_end(all));
  spend(rows, rows_a_scan);
  for (at->seek(label_row_.value_or(all)); at->valid();) {
    if (rows == 0) {
      label_row_ = at->key();
      return false;
    }
    domain::uuid tenant;
    std::string name, group;
    if (!key::parse_group(at->key(), tenant, name, group))
      return true;
    change(from, name);
    // On to the next name, however many groups this one has.
    at->seek(key::prefix_end(key::groups_of(tenant_, name)));
    spend(rows, rows_a_scan);
  }
  return true;
}

bool group_walk::go_on(const persistence::store& from, queue_table& queues,
                       size_t rows) {
  rows = std::max(rows, 2 * rows_a_scan); // else it would never get on
  while (!queues_done_) {
    auto queue =
      queue_ ? queues.find(tenant_, *queue_) : queues.from(tenant_, at_);
    if (!queue)
      break;
    if (at_ != queue->record.name || !begun_) {
      at_ = queue->record.name;
      begun_ = true;
      after_ = 0;
      if (!queues.erasing(tenant_, at_))
        change(from, at_);
    }
    if (move_ && move_->partition) {
      if (auto id = domain::read_row<uint64_t>(
            from, key::partition_by_name(queue->record.id, *move_->partition)))
        places_.push_back({queue->record.id, *id});
      return true;
    }
    if (move_ && !walk_partitions(from, queue->record.id, rows))
      return false;
    spend(rows, 1);
    if (queue_)
      return true;
    // Behind its name comes the next one.
    at_.push_back('\0');
    begun_ = false;
    if (rows == 0)
      return false;
  }
  queues_done_ = true;
  return queue_ || walk_labels(from, rows);
}

} // namespace queen::actors
