#include "net/client/ctl/times.hpp"

#include "net/client/ctl/command.hpp"

#include <fmt/format.h>

#include <array>
#include <charconv>
#include <cmath>

namespace queen::ctl {

const std::string_view accepted_moments =
  "now, beginning, \"5m ago\", 2026-07-30, 2026-07-30T11:02:44Z or seconds "
  "since 1970";

namespace {

struct unit {
  std::string_view name;
  int64_t ms;
};
// "ms" before "m", so that it is not read as minutes.
constexpr std::array units{unit{"ms", 1},         unit{"s", 1000},
                           unit{"m", 60'000},     unit{"h", 3'600'000},
                           unit{"d", 86'400'000}, unit{"w", 604'800'000}};
constexpr double longest_ms = 1e14; // three thousand years

std::optional<int> digits(std::string_view& text, size_t count) {
  int out = 0;
  if (text.size() < count)
    return std::nullopt;
  auto got = std::from_chars(text.data(), text.data() + count, out);
  if (got.ec != std::errc{} || got.ptr != text.data() + count || out < 0)
    return std::nullopt;
  text.remove_prefix(count);
  return out;
}

bool skip(std::string_view& text, std::string_view any_of) {
  if (text.empty() || any_of.find(text[0]) == any_of.npos)
    return false;
  text.remove_prefix(1);
  return true;
}

std::optional<time_us> read_date(std::string_view& text) {
  using namespace std::chrono;
  auto y = digits(text, 4);
  if (!y || !skip(text, "-"))
    return std::nullopt;
  auto m = digits(text, 2);
  if (!m || !skip(text, "-"))
    return std::nullopt;
  auto d = digits(text, 2);
  if (!d)
    return std::nullopt;
  year_month_day date{year{*y}, month{static_cast<unsigned>(*m)},
                      day{static_cast<unsigned>(*d)}};
  if (!date.ok())
    return std::nullopt;
  return duration_cast<microseconds>(sys_days{date}.time_since_epoch()).count();
}

/// Behind the time of day: "Z", "+02:00", "-0530", "+02". In microseconds.
std::optional<int64_t> read_zone(std::string_view text) {
  if (text == "Z" || text == "z")
    return 0;
  if (text.empty() || (text[0] != '+' && text[0] != '-'))
    return std::nullopt;
  auto sign = text[0] == '-' ? -1 : 1;
  text.remove_prefix(1);
  auto hours = digits(text, 2);
  skip(text, ":");
  auto minutes = text.empty() ? 0 : digits(text, 2);
  if (!hours || !minutes || !text.empty())
    return std::nullopt;
  return sign * (int64_t{*hours} * 60 + *minutes) * 60'000'000;
}

} // namespace

std::optional<milliseconds> read_duration(std::string_view text) {
  if (text.empty())
    return std::nullopt;
  double ms = 0;
  while (!text.empty()) {
    double count = 0;
    auto got = std::from_chars(text.data(), text.data() + text.size(), count,
                               std::chars_format::fixed);
    if (got.ec != std::errc{} || !(count >= 0))
      return std::nullopt;
    text.remove_prefix(static_cast<size_t>(got.ptr - text.data()));
    if (text.empty() && ms == 0) {
      ms = count * 1000;
      break;
    }
    const unit* of = nullptr;
    for (auto& u : units)
      if (!of && text.substr(0, u.name.size()) == u.name)
        of = &u;
    if (!of)
      return std::nullopt;
    text.remove_prefix(of->name.size());
    ms += count * static_cast<double>(of->ms);
  }
  // The tolerance is for decimal fractions that a double cannot hold.
  if (ms > longest_ms || std::abs(ms - std::round(ms)) > ms * 1e-12)
    return std::nullopt;
  return milliseconds{std::llround(ms)};
}

std::string show_duration(double seconds) {
  if (seconds < 0)
    return "0s";
  if (seconds < 1)
    return seconds == 0 ? "0s"
                        : fmt::format("{}ms", std::lround(seconds * 1000));
  auto whole = static_cast<int64_t>(seconds);
  struct part {
    int64_t seconds;
    char name;
  };
  constexpr std::array parts{part{86400, 'd'}, part{3600, 'h'}, part{60, 'm'},
                             part{1, 's'}};
  std::string out;
  int shown = 0;
  for (auto& p : parts) {
    auto count = whole / p.seconds;
    whole %= p.seconds;
    if (shown > 0)
      ++shown; // "1h5s" would be read as one unit after the other
    if (count > 0) {
      out += fmt::format("{}{}", count, p.name);
      shown = std::max(shown, 1);
    }
    if (shown >= 2)
      break;
  }
  return out;
}

std::optional<time_us> read_iso(std::string_view text) {
  auto day = read_date(text);
  if (!day)
    return std::nullopt;
  if (text.empty())
    return day;
  if (!skip(text, "Tt "))
    return std::nullopt;
  auto hour = digits(text, 2);
  if (!hour || !skip(text, ":"))
    return std::nullopt;
  auto minute = digits(text, 2);
  if (!minute || *hour > 23 || *minute > 59)
    return std::nullopt;
  int64_t us = (*hour * 60 + *minute) * int64_t{60'000'000};
  if (skip(text, ":")) {
    auto second = digits(text, 2);
    if (!second || *second > 60)
      return std::nullopt;
    us += *second * int64_t{1'000'000};
    if (skip(text, "."))
      for (int64_t place = 100'000; auto digit = digits(text, 1); place /= 10)
        us += *digit * place;
  }
  auto zone = read_zone(text);
  if (!zone)
    return std::nullopt;
  return *day + us - *zone;
}

std::optional<moment> read_moment(std::string_view text, time_us now) {
  if (one_of(text, "now end latest"))
    return moment{true, now};
  if (one_of(text, "beginning earliest start"))
    return moment{false, 0};
  constexpr std::string_view ago = " ago";
  if (text.size() > ago.size() &&
      text.substr(text.size() - ago.size()) == ago) {
    auto back = read_duration(text.substr(0, text.size() - ago.size()));
    if (!back)
      return std::nullopt;
    return moment{false, std::max<time_us>(0, now - back->count() * 1000)};
  }
  if (auto at = read_iso(text))
    return moment{false, *at};
  int64_t seconds = 0;
  auto end = text.data() + text.size();
  auto got = std::from_chars(text.data(), end, seconds);
  // Above this they can only be milliseconds.
  constexpr int64_t seconds_max = 100'000'000'000;
  if (text.empty() || got.ec != std::errc{} || got.ptr != end || seconds < 0 ||
      seconds > seconds_max)
    return std::nullopt;
  return moment{false, seconds * 1'000'000};
}

std::string moment::iso() const {
  return show_iso(at);
}

std::string show_iso(time_us at) {
  using namespace std::chrono;
  sys_time<microseconds> when{microseconds{at}};
  auto day = floor<days>(when);
  year_month_day date{day};
  hh_mm_ss time{when - day};
  return fmt::format(
    "{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:06}Z", static_cast<int>(date.year()),
    static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
    time.hours().count(), time.minutes().count(), time.seconds().count(),
    time.subseconds().count());
}

time_us wall_clock() {
  using namespace std::chrono;
  return duration_cast<microseconds>(system_clock::now().time_since_epoch())
    .count();
}

} // namespace queen::ctl
