#include "config/time_input.hpp"

#include <absl/time/time.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

namespace queen::time_input {

const std::string_view accepted_time_formats =
  "now, beginning, \"5m ago\", 2026-07-30, 2026-07-30T11:02:44Z or a Unix time "
  "in seconds";

namespace {

struct unit {
  std::string_view name;
  int64_t ms;
};
// "ms" before "m", so that it is not read as minutes.
constexpr std::array units{unit{"ms", 1},         unit{"s", 1000},
                           unit{"m", 60'000},     unit{"h", 3'600'000},
                           unit{"d", 86'400'000}, unit{"w", 604'800'000}};
constexpr double duration_max_ms = 1e14; // three thousand years

constexpr size_t compact_date_size = 8;

bool starts_with_compact_date(std::string_view text) {
  return std::min(text.find_first_not_of("0123456789"), text.size()) ==
         compact_date_size;
}

/// Inserts the separators into "20260730" or "20260730T110244Z".
std::string with_separators(std::string_view text) {
  auto out = fmt::format("{}-{}-{}", text.substr(0, 4), text.substr(4, 2),
                         text.substr(6));
  if (text.size() > compact_date_size + 6)
    out.insert(15, 1, ':').insert(13, 1, ':');
  return out;
}

} // namespace

std::optional<milliseconds> parse_duration(std::string_view text) {
  if (text.empty())
    return std::nullopt;
  double ms = 0;
  while (!text.empty()) {
    double count = 0;
    auto parsed = std::from_chars(text.data(), text.data() + text.size(), count,
                                  std::chars_format::fixed);
    if (parsed.ec != std::errc{} || !(count >= 0))
      return std::nullopt;
    text.remove_prefix(static_cast<size_t>(parsed.ptr - text.data()));
    if (text.empty() && ms == 0) {
      ms = count * 1000;
      break;
    }
    const unit* matched = nullptr;
    for (auto& candidate : units)
      if (!matched && text.substr(0, candidate.name.size()) == candidate.name)
        matched = &candidate;
    if (!matched)
      return std::nullopt;
    text.remove_prefix(matched->name.size());
    ms += count * static_cast<double>(matched->ms);
  }
  // The tolerance is for decimal fractions that a double cannot hold.
  if (ms > duration_max_ms || std::abs(ms - std::round(ms)) > ms * 1e-12)
    return std::nullopt;
  return milliseconds{std::llround(ms)};
}

std::optional<time_us> parse_iso8601(std::string_view text) {
  // Abseil also accepts years of any length, and "infinite-future".
  constexpr size_t date_size = 10;
  if (text.size() < date_size || text[4] != '-' || text[7] != '-')
    return std::nullopt;
  std::string input{text};
  if (input.size() > date_size && input[date_size] == ' ')
    input[date_size] = 'T';
  absl::Time time;
  for (auto format :
       {"%Y-%m-%d", "%Y-%m-%d%ET%H:%M:%E*S%Ez", "%Y-%m-%d%ET%H:%M%Ez"})
    if (absl::ParseTime(format, input, &time, nullptr))
      return absl::ToUnixMicros(time);
  return std::nullopt;
}

std::optional<time_position> parse_time_position(std::string_view text,
                                                 time_us now) {
  if (text == "now" || text == "end" || text == "latest")
    return time_position{true, now};
  if (text == "beginning" || text == "earliest" || text == "start")
    return time_position{false, 0};
  constexpr std::string_view ago = " ago";
  if (text.size() > ago.size() &&
      text.substr(text.size() - ago.size()) == ago) {
    auto age = parse_duration(text.substr(0, text.size() - ago.size()));
    if (!age)
      return std::nullopt;
    return time_position{false,
                         std::max<time_us>(0, now - age->count() * 1000)};
  }
  // As a Unix time, eight digits would lie before 1974.
  if (starts_with_compact_date(text)) {
    const auto timestamp = parse_iso8601(with_separators(text));
    return timestamp ? std::optional{time_position{false, *timestamp}}
                     : std::nullopt;
  }
  if (auto timestamp = parse_iso8601(text))
    return time_position{false, *timestamp};
  int64_t seconds = 0;
  auto end = text.data() + text.size();
  auto parsed = std::from_chars(text.data(), end, seconds);
  // A larger value is almost certainly in milliseconds.
  constexpr int64_t seconds_max = 100'000'000'000;
  if (text.empty() || parsed.ec != std::errc{} || parsed.ptr != end ||
      seconds < 0 || seconds > seconds_max)
    return std::nullopt;
  return time_position{false, seconds * 1'000'000};
}

std::string time_position::iso() const {
  return format_iso8601(timestamp);
}

std::string format_iso8601(time_us timestamp) {
  return absl::FormatTime("%E4Y-%m-%dT%H:%M:%E6SZ",
                          absl::FromUnixMicros(timestamp), absl::UTCTimeZone());
}

} // namespace queen::time_input
