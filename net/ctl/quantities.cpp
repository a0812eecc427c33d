#include "net/ctl/quantities.hpp"

#include <absl/numeric/int128.h>
#include <absl/strings/match.h>

#include <algorithm>
#include <charconv>
#include <string>
#include <utility>

namespace queen::ctl {

constexpr std::string_view decimal_characters = "0123456789.";

std::optional<double> parse_decimal(std::string_view text) {
  double value = 0;
  auto end = text.data() + text.size();
  auto parsed = std::from_chars(text.data(), end, value);
  if (parsed.ec != std::errc{} || parsed.ptr != end ||
      text.find_first_not_of(decimal_characters) != text.npos)
    return std::nullopt;
  return value;
}

static std::optional<int64_t> bytes_per_unit(const std::string& unit) {
  constexpr std::pair<const char*, int64_t> units[] = {
    {"", 1},
    {"B", 1},
    {"KB", 1'000},
    {"MB", 1'000'000},
    {"GB", 1'000'000'000},
    {"TB", 1'000'000'000'000},
    {"KiB", int64_t{1} << 10},
    {"MiB", int64_t{1} << 20},
    {"GiB", int64_t{1} << 30},
    {"TiB", int64_t{1} << 40}};
  for (auto [name, bytes] : units)
    if (absl::EqualsIgnoreCase(unit, name))
      return bytes;
  return std::nullopt;
}

std::optional<int64_t> parse_size(std::string_view text) {
  constexpr size_t digits_max = 24; // times any unit, this fits in 128 bits
  auto number = text.substr(0, text.find_first_not_of(decimal_characters));
  auto unit = text.substr(number.size());
  if (unit.size() > 1 && unit.front() == ' ')
    unit.remove_prefix(1);
  auto unit_bytes = bytes_per_unit(std::string{unit});
  if (!unit_bytes || number.size() > digits_max || !parse_decimal(number))
    return std::nullopt;
  // In integers, because a double has no exact value for 4.1MB.
  absl::int128 numerator = 0;
  absl::int128 denominator = 1;
  auto point = std::min(number.find('.'), number.size());
  for (size_t i = 0; i < number.size(); ++i) {
    if (i != point)
      numerator = numerator * 10 + (number[i] - '0');
    if (i > point)
      denominator *= 10;
  }
  numerator *= *unit_bytes;
  if (numerator % denominator != 0 || numerator / denominator > INT64_MAX)
    return std::nullopt;
  return static_cast<int64_t>(numerator / denominator);
}

} // namespace queen::ctl
