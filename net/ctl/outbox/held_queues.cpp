#include "net/ctl/outbox/held_queues.hpp"

#include <algorithm>

namespace queen::ctl::outbox {

bool held_queues::hold(const std::string& queue, std::string reason,
                       time_point now) {
  if (entries_.size() == capacity && !entries_.contains(queue))
    return false;
  entries_[queue] = {std::move(reason), now + std::chrono::seconds{1}};
  return true;
}

std::optional<std::string> held_queues::next_due(time_point now) const {
  auto first = std::ranges::min_element(
    entries_, {}, [](auto& held) { return held.second.retry_at; });
  if (first == entries_.end() || first->second.retry_at > now)
    return std::nullopt;
  return first->first;
}

std::vector<std::string> held_queues::names() const {
  std::vector<std::string> result;
  for (auto& held : entries_)
    result.push_back(held.first);
  return result;
}

} // namespace queen::ctl::outbox
