// Orders the steps of one client that contend for KV rows, first come, first
// served. Thread-safe.

#pragma once

#include "net/sdk/cpp/src/effects.hpp"

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <mutex>

namespace queen::sdk {

class turn_table {
public:
  /// A place in the line for each of its rows. It must be left before it is
  /// destroyed.
  struct ticket {
    std::set<row_id> rows;
    std::condition_variable advanced;
  };

  /// Blocks until `place` is first for all `rows`. It joins all lines at once,
  /// so there is no deadlock. Returns false if `gives_up` returned true.
  bool take(ticket& place, const std::set<row_id>& rows,
            const std::function<bool()>& gives_up) {
    std::unique_lock lock{mutex_};
    place.rows = rows;
    for (auto& row : rows)
      lines_[row].push_back(&place);
    while (!std::ranges::all_of(
      rows, [&](auto& row) { return lines_.at(row).front() == &place; })) {
      if (gives_up())
        return false;
      place.advanced.wait_for(lock, std::chrono::milliseconds{100});
    }
    return true;
  }

  void leave(ticket& place) {
    std::lock_guard lock{mutex_};
    for (auto& row : place.rows) {
      auto& line = lines_.at(row);
      std::erase(line, &place);
      if (line.empty())
        lines_.erase(row);
      else
        line.front()->advanced.notify_one();
    }
    place.rows.clear();
  }

  bool is_held_by_another(const row_id& row, const ticket& place) {
    std::lock_guard lock{mutex_};
    auto line = lines_.find(row);
    return line != lines_.end() && line->second.front() != &place;
  }

private:
  std::mutex mutex_;
  std::map<row_id, std::deque<ticket*>> lines_;
};

} // namespace queen::sdk
