// What applying one entry changed, for the actors that it affects. Followers
// compute it too and discard it.

#pragma once

#include "actors/domain/rows.hpp"

#include <algorithm>
#include <optional>
#include <vector>

namespace queen::actors {

/// Represents expired keys. Key watches listen to it.
inline constexpr domain::queue_id expired_keys_channel = UINT64_MAX;

struct applied_append {
  domain::queue_id queue = 0;
  domain::partition_id partition = 0;
  domain::offset_t first = 0;
  domain::offset_t end = 0;
  domain::time_us created_at = 0;
  domain::offset_t log_start = 0;
  domain::offset_t rows_from = 0;
  domain::block_ptr
    block; // null if the queue was deleted and nothing was written
};

struct applied_partition { // a newly created partition
  domain::queue_id queue = 0;
  domain::partition_id partition = 0;
  std::string name;
};

struct applied_cursor {
  domain::queue_id queue = 0;
  domain::partition_id partition = 0;
  std::string group;
  domain::cursor_record cursor;
  bool erased = false; // the cursor was removed
};

struct applied_group {
  domain::uuid tenant;
  domain::group_record group; // since_index is filled in
};

struct applied_kv {
  domain::uuid tenant;
  std::string ns, key;
  domain::version_t version = 0;
  std::optional<domain::kv_row> row; // none: erased
};

struct applied_timer {
  domain::uuid tenant;
  std::string queue, timer_key;
  domain::time_us due = 0; // 0: the timer was removed
};

struct applied_trim {
  domain::queue_id queue = 0;
  domain::partition_id partition = 0;
  domain::offset_t log_start = 0;
  domain::offset_t rows_from = 0;
};

/// Finds an entry's items by key. Every participant looks up its own items, and
/// an entry can have as many participants as items.
template <class Key>
class item_index {
public:
  template <class Items, class KeyOf>
  void build(const Items& items, KeyOf key_of) {
    if (items.size() <= linear_scan_max)
      return;
    order_.reserve(items.size());
    for (uint32_t i = 0; i < items.size(); ++i)
      order_.emplace_back(key_of(items[i]), i);
    std::sort(order_.begin(), order_.end());
  }
  /// Visits the items that may have the key, in their original order.
  template <class Items, class Visitor>
  void for_each(const Items& items, const Key& key, Visitor visit) const {
    if (order_.empty())
      return void(std::for_each(items.begin(), items.end(), visit));
    auto i = std::lower_bound(order_.begin(), order_.end(),
                              std::pair{key, uint32_t{0}});
    for (; i != order_.end() && i->first == key; ++i)
      visit(items[i->second]);
  }

private:
  static constexpr size_t linear_scan_max =
    8; // up to this size, scanning beats sorting
  std::vector<std::pair<Key, uint32_t>> order_;
};

struct applied_entry {
  uint64_t index = 0;
  uint64_t term = 0;
  domain::uuid request_id;
  domain::time_us stamp = 0;
  // One per append effect, in effect order, including dropped appends.
  std::vector<applied_append> appends;
  std::vector<domain::queue_record> queues; // only those that were written
  std::vector<domain::queue_id> erased_queues;
  std::vector<applied_partition> partitions;
  std::vector<applied_cursor> cursors;
  std::vector<applied_group> groups;
  std::vector<domain::change_group> changed_groups;
  std::vector<applied_kv> kv;
  std::vector<applied_timer> timers;
  std::vector<applied_trim> trims;
  std::vector<domain::put_flow> flows;
  std::vector<domain::erase_partitions> erased_partitions;
  std::vector<domain::queue_id> queues_with_idle; // whose idle index has grown
  std::vector<domain::queue_id> queues_to_tally;  // that may need a new tally
  bool keys_expired = false;                      // watched keys have expired

  /// Call once, after the fields above are complete.
  void build_indexes() {
    auto partition_of = [](auto& item) { return item.partition; };
    appends_.build(appends, partition_of);
    cursors_.build(cursors, partition_of);
    names_.build(partitions, [](auto& partition) {
      return domain::id_hash(partition.name);
    });
  }
  template <class Visitor>
  void for_each_append(domain::queue_id queue, domain::partition_id partition,
                       Visitor visit) const {
    appends_.for_each(appends, partition, [&](const applied_append& append) {
      if (append.queue == queue && append.partition == partition)
        visit(append);
    });
  }
  template <class Visitor>
  void for_each_cursor(domain::queue_id queue, domain::partition_id partition,
                       Visitor visit) const {
    cursors_.for_each(cursors, partition, [&](const applied_cursor& cursor) {
      if (cursor.queue == queue && cursor.partition == partition)
        visit(cursor);
    });
  }
  /// The partition with this name, if the entry created it.
  const applied_partition* created_partition(domain::queue_id queue,
                                             std::string_view name) const {
    const applied_partition* found = nullptr;
    names_.for_each(partitions, domain::id_hash(name), [&](auto& partition) {
      if (partition.queue == queue && partition.name == name)
        found = &partition;
    });
    return found;
  }

private:
  item_index<domain::partition_id> appends_, cursors_;
  item_index<uint64_t> names_;
};

} // namespace queen::actors
