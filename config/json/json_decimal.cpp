#include "config/json/json_decimal.hpp"

#include "config/json/json_number.hpp"

#include <algorithm>
#include <limits>

namespace queen::domain {

namespace {

constexpr int64_t decimal_exponent_max = 999'999'999;
// So far out of range that no number of digits brings it back.
constexpr int64_t saturated_exponent = int64_t{1} << 50;
// Decimals with at most this many digits map to distinct doubles.
constexpr int64_t double_digits = std::numeric_limits<double>::digits10;
// An integer that ends in more zeros is written with an exponent.
constexpr int64_t trailing_zeros_max = 20;

std::string_view take_digits(std::string_view& text) {
  auto digits = text.substr(0, text.find_first_not_of("0123456789"));
  text.remove_prefix(digits.size());
  return digits;
}

bool take_one_of(std::string_view& text, std::string_view characters) {
  if (text.empty() || !characters.contains(text.front()))
    return false;
  text.remove_prefix(1);
  return true;
}

std::optional<int64_t> take_exponent(std::string_view& text) {
  bool negative = text.starts_with('-');
  take_one_of(text, "+-");
  auto digits = take_digits(text);
  if (digits.empty())
    return std::nullopt;
  int64_t value = 0;
  for (char digit : digits)
    value = std::min(value * 10 + (digit - '0'), saturated_exponent);
  return negative ? -value : value;
}

} // namespace

std::optional<json_decimal> json_decimal::parse_exact(std::string_view text) {
  json_decimal out;
  out.negative_ = take_one_of(text, "-");
  auto integer_part = take_digits(text);
  out.real_notation_ = !text.empty();
  auto fraction = take_one_of(text, ".") ? take_digits(text) : "";
  auto exponent =
    take_one_of(text, "eE") ? take_exponent(text) : std::optional<int64_t>{0};
  if (!exponent || !text.empty() ||
      (integer_part.empty() && (!out.negative_ || fraction.empty())))
    return std::nullopt;
  out.digits_.append(integer_part).append(fraction);
  auto leading_zeros = out.digits_.find_first_not_of('0');
  if (leading_zeros == std::string::npos)
    return json_decimal{};
  out.digits_.erase(out.digits_.find_last_not_of('0') + 1);
  out.digits_.erase(0, leading_zeros);
  out.point_ = static_cast<int64_t>(integer_part.size()) -
               static_cast<int64_t>(leading_zeros) + *exponent;
  return out;
}

std::optional<json_decimal> json_decimal::parse(std::string_view text) {
  auto exact = parse_exact(text);
  // Larger fractions stay exact, or they would round to some other integer.
  if (!exact || exact->is_integer() || exact->length() <= double_digits ||
      exact->point_ > double_digits)
    return exact;
  auto nearest = parse_number(text);
  return nearest ? parse_exact(to_json(*nearest)) : exact;
}

bool json_decimal::in_range() const {
  return std::abs(point_ - 1) <= decimal_exponent_max;
}

std::string json_decimal::exact_text() const {
  if (digits_.empty())
    return "0";
  std::string out = negative_ ? "-" : "";
  if (is_integer() && point_ - length() <= trailing_zeros_max)
    return out.append(digits_).append(static_cast<size_t>(point_ - length()),
                                      '0');
  out += digits_.front();
  if (length() > 1)
    out.append(".").append(digits_, 1);
  return out + (point_ > 0 ? "e+" : "e") + std::to_string(point_ - 1);
}

std::string json_decimal::text() const {
  auto exact = exact_text();
  auto nearest = parse_number(exact);
  if (!nearest)
    return exact;
  nearest->integral = nearest->integral && !real_notation_;
  auto shortest = to_json(*nearest);
  return parse_exact(shortest) == *this ? shortest : exact;
}

json_decimal json_decimal::normalized() const {
  auto out = *this;
  out.real_notation_ = false;
  return out;
}

std::strong_ordering
json_decimal::operator<=>(const json_decimal& other) const {
  auto sign = [](const json_decimal& value) {
    return value.digits_.empty() ? 0 : value.negative_ ? -1 : 1;
  };
  if (sign(*this) != sign(other))
    return sign(*this) <=> sign(other);
  const auto& left = negative_ ? other : *this;
  const auto& right = negative_ ? *this : other;
  if (left.point_ != right.point_)
    return left.point_ <=> right.point_;
  return left.digits_ <=> right.digits_;
}

} // namespace queen::domain
