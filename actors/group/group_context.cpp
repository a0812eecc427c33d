#include "actors/group/group_context.hpp"

#include "actors/domain/operations.hpp"

#include <algorithm>
#include <utility>

namespace queen::actors {

bool consumer_directory::add(domain::queue_id queue,
                             const applied_listener& who) {
  std::lock_guard lock{mutex_};
  if (!closed_)
    by_queue_[queue].push_back(who);
  return !closed_;
}

std::vector<applied_listener> consumer_directory::close() {
  decltype(waiting_) waited; // the last handle ends an actor: after the lock
  std::lock_guard lock{mutex_};
  closed_ = true;
  waited.swap(waiting_);
  queues_awaited_ = 0;
  std::vector<applied_listener> out;
  for (auto& [queue, all] : std::exchange(by_queue_, {}))
    out.insert(out.end(), all.begin(), all.end());
  return out;
}

void consumer_directory::remove(domain::queue_id queue,
                                const applied_listener& who) {
  std::lock_guard lock{mutex_};
  auto i = by_queue_.find(queue);
  if (i == by_queue_.end())
    return;
  auto& all = i->second;
  all.erase(std::remove(all.begin(), all.end(), who), all.end());
  if (all.empty())
    by_queue_.erase(i);
}

std::vector<applied_listener>
consumer_directory::of(domain::queue_id queue) const {
  std::lock_guard lock{mutex_};
  auto i = by_queue_.find(queue);
  return i == by_queue_.end() ? std::vector<applied_listener>{} : i->second;
}

void consumer_directory::waits(domain::queue_id queue,
                               const planned_listener& who, bool does) {
  std::lock_guard lock{mutex_};
  if (closed_)
    return;
  auto& all = waiting_[queue];
  if (does)
    all.push_back(who);
  else
    std::erase(all, who);
  if (all.empty())
    waiting_.erase(queue);
  queues_awaited_ = waiting_.size();
}

result<void> group_context::readable(const domain::command& what) const {
  auto needed = domain::level_needed(what);
  return needed <= level() || !formats
           ? result<void>{}
           : formats->read_by_members(group, needed);
}

bool group_context::can_write(format_level level) const {
  return level <= this->level() || !formats ||
         formats->read_by_members(group, level);
}

std::vector<planned_listener>
consumer_directory::waiting(domain::queue_id queue) const {
  if (queues_awaited_ == 0)
    return {};
  std::lock_guard lock{mutex_};
  auto i = waiting_.find(queue);
  return i == waiting_.end() ? std::vector<planned_listener>{} : i->second;
}

} // namespace queen::actors
