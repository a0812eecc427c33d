// The relay's log, whose lines start with the time. Not thread-safe.

#pragma once

#include "net/ctl/output.hpp"
#include "net/ctl/time_format.hpp"

namespace queen::ctl::outbox {

class relay_log {
public:
  explicit relay_log(output& out) : out_(out) {}

  void note(const std::string& text) { out_.note(with_time(text)); }
  void warn(const std::string& text) { out_.warn(with_time(text)); }

private:
  static std::string with_time(const std::string& text) {
    return format_iso8601(wall_clock()) + " " + text;
  }

  output& out_;
};

} // namespace queen::ctl::outbox
