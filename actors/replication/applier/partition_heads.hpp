// LRU cache of partition rows, so that an append to a busy partition reads
// nothing from the store. A modified row is written once per commit, however
// many entries changed it, and is not evicted before that.

#pragma once

#include "actors/domain/rows.hpp"

#include <boost/unordered/unordered_flat_map.hpp>

#include <functional>
#include <list>
#include <vector>

namespace queen::actors {

class partition_heads {
public:
  struct head {
    domain::queue_id queue = 0;
    domain::partition_id partition = 0;
    domain::partition_row row;
    domain::uuid tenant; // loaded on first use
    bool changed = false;
  };

  explicit partition_heads(size_t capacity) : capacity_(capacity) {}

  /// Null on a cache miss. Valid until it is dropped or trimmed.
  head* find(domain::queue_id queue, domain::partition_id partition);
  head& add(domain::queue_id queue, domain::partition_id partition,
            domain::partition_row row);
  void mark_changed(head& target);

  /// Visits the heads modified since the last call, in order of first change.
  template <class Visitor>
  void take_changed(Visitor visit);
  /// Evicts the least recently used heads beyond the capacity. No head may be
  /// modified.
  void trim();

  /// Visits and drops the queue's heads, modified or not.
  template <class Visitor>
  void drop_queue(domain::queue_id queue, Visitor visit);

  /// Drops the partition's head, modified or not.
  void erase(domain::partition_id partition);
  /// Drops all heads, modified or not.
  void clear();

  size_t size() const { return index_.size(); }

private:
  // Indexed by partition id, which is unique within a Raft group.
  using order = std::list<head>; // most recently used first
  void drop(order::iterator target);

  order order_;
  order spares_; // dropped nodes, for reuse
  boost::unordered_flat_map<domain::partition_id, order::iterator> index_;
  boost::unordered_flat_map<domain::queue_id, size_t> count_by_queue_;
  std::vector<domain::partition_id> changed_;
  size_t capacity_;
};

template <class Visitor>
void partition_heads::take_changed(Visitor visit) {
  for (auto partition : changed_) {
    auto found = index_.find(partition);
    if (found == index_.end() || !found->second->changed)
      continue;
    found->second->changed = false;
    visit(*found->second);
  }
  changed_.clear();
}

template <class Visitor>
void partition_heads::drop_queue(domain::queue_id queue, Visitor visit) {
  // Usually the queue has no heads, or they are near the front.
  for (auto i = order_.begin(); count_by_queue_.contains(queue);) {
    if (i->queue != queue) {
      ++i;
      continue;
    }
    visit(*i);
    drop(i++);
  }
}

} // namespace queen::actors
