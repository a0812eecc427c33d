// A JSON number as filters compare it. Integers are exact at any size and in
// any notation (1000, 1000.0, 1e3). A fraction is rounded to the nearest
// double, so 0.1 equals the 0.10000000000000001 that some serializers print for
// it.

#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace queen::domain {

class json_decimal {
public:
  /// Also accepts leading zeros and a trailing point. None: not a number.
  static std::optional<json_decimal> parse(std::string_view text);

  /// False for a magnitude beyond 1e±999999999. Such a number still compares
  /// exactly with every number that is in range.
  bool in_range() const;

  /// Text that `parse` reads back as the same number. Stored filters are
  /// compared as text by older versions, so it keeps their notation: 1e6 and
  /// 1000000 stay apart unless both are `normalized`.
  std::string text() const;
  /// The same number, in a notation that depends on its value alone.
  json_decimal normalized() const;

  std::strong_ordering operator<=>(const json_decimal& other) const;
  bool operator==(const json_decimal& other) const {
    return std::is_eq(*this <=> other);
  }

private:
  static std::optional<json_decimal> parse_exact(std::string_view text);
  int64_t length() const { return static_cast<int64_t>(digits_.size()); }
  bool is_integer() const { return point_ >= length(); }
  std::string exact_text() const;

  // The value is 0.<digits_> times 10 to the power of point_.
  bool negative_ = false;
  std::string digits_; // no zero at either end; empty: the number is zero
  int64_t point_ = 0;
  bool real_notation_ = false; // written with a point or an exponent
};

} // namespace queen::domain
