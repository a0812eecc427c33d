#include "actors/kv/exact_decimal.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace queen::actors {

namespace {

constexpr int decimal_digits_max = 38;

} // namespace

std::optional<exact_decimal> exact_decimal::parse(std::string_view json) {
  const auto mantissa = json.substr(0, json.find_first_of("eE"));
  std::string digits{mantissa};
  std::erase_if(digits, [](char c) { return c == '-' || c == '.'; });
  const auto first = digits.find_first_not_of('0');
  if (first == std::string::npos)
    return exact_decimal{};
  int exponent = 0;
  if (mantissa.size() < json.size()) {
    auto text = json.substr(mantissa.size() + 1);
    text.remove_prefix(text.starts_with('+') ? 1 : 0);
    if (std::from_chars(text.data(), text.data() + text.size(), exponent).ec !=
        std::errc{})
      return std::nullopt;
  }
  // The value becomes digits / 10^scale, without zeros at either end.
  const auto end = digits.find_last_not_of('0') + 1;
  const auto point = std::min(mantissa.find('.'), mantissa.size()) -
                     (mantissa.starts_with('-') ? 1 : 0);
  const auto scale =
    static_cast<int64_t>(end) - static_cast<int64_t>(point) - exponent;
  digits = digits.substr(first, end - first);
  const auto zeros = std::max<int64_t>(-scale, 0);
  if (scale > decimal_digits_max ||
      std::ssize(digits) + zeros > decimal_digits_max)
    return std::nullopt;
  exact_decimal out;
  for (const char digit : digits.append(static_cast<size_t>(zeros), '0'))
    out.units_ = out.units_ * 10 + (digit - '0');
  if (mantissa.starts_with('-'))
    out.units_ = -out.units_;
  out.scale_ = static_cast<int>(scale + zeros);
  return out;
}

std::optional<exact_decimal> exact_decimal::normalized(integer units,
                                                       int scale) {
  constexpr uint64_t ten_to_19 = 10'000'000'000'000'000'000ULL;
  constexpr auto units_end = integer{ten_to_19} * ten_to_19;
  for (; scale > 0 && units % 10 == 0; --scale)
    units /= 10;
  if (units <= -units_end || units >= units_end)
    return std::nullopt;
  exact_decimal out;
  out.units_ = units;
  out.scale_ = scale;
  return out;
}

std::optional<exact_decimal::integer> exact_decimal::units_at(int scale) const {
  auto units = units_;
  for (int i = scale_; i < scale; ++i)
    if (__builtin_mul_overflow(units, 10, &units))
      return std::nullopt;
  return units;
}

std::optional<exact_decimal>
exact_decimal::plus(const exact_decimal& other) const {
  const auto scale = std::max(scale_, other.scale_);
  const auto left = units_at(scale), right = other.units_at(scale);
  integer sum = 0;
  if (!left || !right || __builtin_add_overflow(*left, *right, &sum))
    return std::nullopt;
  return normalized(sum, scale);
}

bool exact_decimal::operator<(const exact_decimal& other) const {
  const auto scale = std::max(scale_, other.scale_);
  const auto left = units_at(scale), right = other.units_at(scale);
  // Only one side is scaled. If it overflows, it has the greater magnitude.
  if (!left)
    return units_ < 0;
  return right ? *left < *right : other.units_ > 0;
}

std::string exact_decimal::text() const {
  auto digits =
    fmt::format("{:0{}}", units_ < 0 ? -units_ : units_, scale_ + 1);
  if (scale_ > 0)
    digits.insert(digits.size() - static_cast<size_t>(scale_), ".");
  return units_ < 0 ? "-" + digits : digits;
}

} // namespace queen::actors
