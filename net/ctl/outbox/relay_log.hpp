// The relay's log, whose lines start with the time. Not thread-safe.

#pragma once

#include "net/ctl/output.hpp"
#include "net/ctl/time_format.hpp"

#include <chrono>

namespace queen::ctl::outbox {

/// The recent lines of a warning that ordinary traffic can cause for every row.
struct warning_budget {
  std::chrono::steady_clock::time_point renews_at;
  unsigned lines_left = 0;
};

class relay_log {
public:
  explicit relay_log(output& out) : out_(out) {}

  void note(const std::string& text) { out_.note(with_time(text)); }
  void warn(const std::string& text) { out_.warn(with_time(text)); }
  /// Logs at most ten lines a minute from one budget.
  void warn(warning_budget& budget, const std::string& text) {
    const auto now = std::chrono::steady_clock::now();
    if (now >= budget.renews_at)
      budget = {now + std::chrono::minutes{1}, 10};
    if (budget.lines_left == 0)
      return;
    warn(--budget.lines_left != 0
           ? text
           : text + " (similar warnings are suppressed for up to a minute)");
  }

private:
  static std::string with_time(const std::string& text) {
    return format_iso8601(wall_clock()) + " " + text;
  }

  output& out_;
};

} // namespace queen::ctl::outbox
