// The queues whose rows stay in the outbox because the broker does not accept
// them at the moment, and when to try each again. A plain value.

#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace queen::ctl::outbox {

class held_queues {
public:
  using time_point = std::chrono::steady_clock::time_point;
  static constexpr size_t capacity = 1000;

  struct entry {
    std::string reason;
    time_point retry_at;
  };

  /// Returns false if `capacity` other queues are held.
  [[nodiscard]] bool hold(const std::string& queue, std::string reason,
                          time_point now);
  void release(const std::string& queue) { entries_.erase(queue); }
  /// The queue whose retry is the most overdue.
  std::optional<std::string> next_due(time_point now) const;
  std::vector<std::string> names() const;
  const std::map<std::string, entry>& entries() const { return entries_; }

private:
  std::map<std::string, entry> entries_;
};

} // namespace queen::ctl::outbox
