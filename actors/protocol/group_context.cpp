#include "actors/protocol/group_context.hpp"

#include <boost/container/small_vector.hpp>

#include <algorithm>
#include <utility>

namespace queen::actors {

bool consumer_directory::add(domain::queue_id queue,
                             const applied_listener& listener,
                             const std::string& group) {
  std::lock_guard lock{mutex_};
  if (!closed_)
    by_queue_[queue].emplace(group, listener);
  return !closed_;
}

std::vector<applied_listener> consumer_directory::close() {
  decltype(waiting_) released; // dropping a last handle destroys its actor: do
                               // it after unlocking
  std::lock_guard lock{mutex_};
  closed_ = true;
  released.swap(waiting_);
  queues_awaited_ = 0;
  auto out = fetches_.close();
  for (auto& [queue, listeners] : std::exchange(by_queue_, {}))
    for (auto& [group, listener] : listeners)
      out.push_back(listener);
  return out;
}

void consumer_directory::remove(domain::queue_id queue,
                                const applied_listener& listener,
                                const std::string& group) {
  std::lock_guard lock{mutex_};
  auto found = by_queue_.find(queue);
  if (found == by_queue_.end())
    return;
  auto& listeners = found->second;
  for (auto [i, end] = listeners.equal_range(group); i != end;)
    i = i->second == listener ? listeners.erase(i) : std::next(i);
  if (listeners.empty())
    by_queue_.erase(found);
}

listener_list
consumer_directory::affected_by(const applied_entry& entry) const {
  auto sort_unique = [](auto& values) {
    std::sort(values.begin(), values.end());
    values.erase(std::unique(values.begin(), values.end()), values.end());
  };
  boost::container::small_vector<domain::queue_id, 8> queues(
    entry.erased_queues.begin(), entry.erased_queues.end());
  for (auto& append : entry.appends)
    queues.push_back(append.queue);
  for (auto& removal : entry.erased_partitions)
    queues.push_back(removal.queue);
  if (entry.keys_expired)
    queues.push_back(expired_keys_channel);
  sort_unique(queues);
  // A cursor concerns only its own group, however many read the queue.
  boost::container::small_vector<std::pair<domain::queue_id, std::string_view>,
                                 8>
    groups;
  for (auto& cursor : entry.cursors)
    if (!std::binary_search(queues.begin(), queues.end(), cursor.queue))
      groups.emplace_back(cursor.queue, cursor.group);
  for (auto& flow : entry.flows)
    if (!std::binary_search(queues.begin(), queues.end(), flow.queue))
      groups.emplace_back(flow.queue, flow.group);
  sort_unique(groups);
  listener_list out;
  std::lock_guard lock{mutex_};
  for (auto queue : queues)
    if (auto found = by_queue_.find(queue); found != by_queue_.end())
      for (auto& [group, listener] : found->second)
        out.push_back(listener);
  for (auto& [queue, group] : groups)
    if (auto found = by_queue_.find(queue); found != by_queue_.end())
      for (auto [i, end] = found->second.equal_range(group); i != end; ++i)
        out.push_back(i->second);
  return out;
}

void consumer_directory::set_waiting(domain::queue_id queue,
                                     const planned_listener& listener,
                                     bool is_waiting) {
  std::lock_guard lock{mutex_};
  if (closed_)
    return;
  auto& listeners = waiting_[queue];
  if (is_waiting)
    listeners.push_back(listener);
  else
    std::erase(listeners, listener);
  if (listeners.empty())
    waiting_.erase(queue);
  queues_awaited_ = waiting_.size();
}

std::vector<planned_listener>
consumer_directory::waiting(domain::queue_id queue) const {
  if (queues_awaited_ == 0)
    return {};
  std::lock_guard lock{mutex_};
  auto found = waiting_.find(queue);
  return found == waiting_.end() ? std::vector<planned_listener>{}
                                 : found->second;
}

} // namespace queen::actors
