#include "actors/replication/applier/partition_heads.hpp"

#include "config/ensure.hpp"

namespace queen::actors {

partition_heads::head* partition_heads::find(domain::queue_id queue,
                                             domain::partition_id partition) {
  auto found = index_.find(partition);
  if (found == index_.end() || found->second->queue != queue)
    return nullptr;
  order_.splice(order_.begin(), order_, found->second);
  return &*found->second;
}

partition_heads::head& partition_heads::add(domain::queue_id queue,
                                            domain::partition_id partition,
                                            domain::partition_row row) {
  auto known = index_.find(partition);
  if (known != index_.end())
    drop(known->second);
  if (spares_.empty())
    spares_.emplace_back();
  order_.splice(order_.begin(), spares_, spares_.begin());
  order_.front() = {queue, partition, std::move(row), {}, false};
  index_[partition] = order_.begin();
  ++count_by_queue_[queue];
  return order_.front();
}

void partition_heads::mark_changed(head& target) {
  if (!target.changed)
    changed_.push_back(target.partition);
  target.changed = true;
}

void partition_heads::trim() {
  ENSURE(changed_.empty());
  while (index_.size() > capacity_)
    drop(std::prev(order_.end()));
}

void partition_heads::drop(order::iterator target) {
  const auto count = count_by_queue_.find(target->queue);
  if (--count->second == 0)
    count_by_queue_.erase(count);
  index_.erase(target->partition);
  spares_.splice(spares_.begin(), order_, target);
  if (spares_.size() > capacity_ / 4)
    spares_.pop_back();
}

void partition_heads::erase(domain::partition_id partition) {
  if (const auto found = index_.find(partition); found != index_.end())
    drop(found->second);
}

void partition_heads::clear() {
  order_.clear();
  index_.clear();
  count_by_queue_.clear();
  changed_.clear();
}

} // namespace queen::actors
