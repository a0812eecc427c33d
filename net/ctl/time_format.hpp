// Parses and formats times and durations.

#pragma once

#include "config/time_input.hpp"

namespace queen::ctl {

using std::chrono::milliseconds;
using time_input::accepted_time_formats;
using time_input::format_iso8601;
using time_input::parse_duration;
using time_input::parse_iso8601;
using time_input::parse_time_position;
using time_input::time_position;
using time_input::time_us;

/// "1m17s", "3h5m", "9d2h": at most two units, without a space.
std::string format_duration(double seconds);
time_us wall_clock();

} // namespace queen::ctl
