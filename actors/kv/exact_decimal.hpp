// A decimal number of up to 38 digits, with which `incr` adds fractions
// exactly.

#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace queen::actors {

class exact_decimal {
public:
  /// `json` must be a JSON number. None: without an exponent, it would have
  /// more than 38 digits.
  static std::optional<exact_decimal> parse(std::string_view json);

  /// None: the sum needs more than 38 digits.
  std::optional<exact_decimal> plus(const exact_decimal& other) const;
  /// JSON text without an exponent or trailing zeros.
  std::string text() const;

  bool operator==(const exact_decimal&) const = default;
  bool operator<(const exact_decimal& other) const;

private:
  __extension__ using integer = __int128;

  exact_decimal() = default;
  static std::optional<exact_decimal> normalized(integer units, int scale);
  std::optional<integer> units_at(int scale) const;

  // The value is units_ / 10^scale_, with the smallest scale from 0 to 38.
  integer units_ = 0;
  int scale_ = 0;
};

} // namespace queen::actors
