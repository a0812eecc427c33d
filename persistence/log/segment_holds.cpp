#include "persistence/log/segment_holds.hpp"

#include <algorithm>

namespace queen::persistence {

void segment_holds::set(uint32_t group, std::optional<uint64_t> after) {
  if (after)
    after_[group] = *after;
  else
    after_.erase(group);
}

bool segment_holds::covers(const std::map<uint32_t, uint64_t>& newest) const {
  return std::any_of(after_.begin(), after_.end(), [&](const auto& hold) {
    const auto found = newest.find(hold.first);
    return found != newest.end() && found->second > hold.second;
  });
}

bool segment_holds::fits(uint64_t held_bytes, disk_space space,
                         unsigned limit_percent) {
  return space.stays_below(limit_percent,
                           held_bytes * (100 - share_percent) / share_percent);
}

bool archive_hold::covers(const std::map<uint32_t, uint64_t>& newest) const {
  return std::any_of(newest.begin(), newest.end(), [this](const auto& group) {
    return group.first < after_.size() && group.second > after_[group.first];
  });
}

} // namespace queen::persistence
