// The scalar values that both the JSON library and the broker use.

#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace queen::domain {

using time_us = int64_t; // microseconds since the Unix epoch, leader's clock
inline constexpr time_us second_us = 1'000'000;

/// Microseconds to `2026-07-30T11:02:44.512873Z`, and back (fractions of 0 to
/// 9 digits, `Z` or a numeric zone; nullopt for anything else).
std::string to_iso(time_us at);
/// The same without an allocation.
using iso_text = std::array<char, 27>;
iso_text iso_text_of(time_us at);
std::optional<time_us> parse_iso(std::string_view text);

/// 16 bytes, ordered as bytes. Version 7 ids sort by the time of minting.
struct uuid {
  std::array<uint8_t, 16> bytes{};

  auto operator<=>(const uuid&) const = default;
  // As two numbers: the array's own comparison is a call.
  bool operator==(const uuid& other) const {
    return std::memcmp(bytes.data(), other.bytes.data(), sizeof bytes) == 0;
  }
  bool nil() const { return *this == uuid{}; }
};

/// 36 characters, lower case.
std::string to_string(const uuid& id);

/// The same text without a string of its own.
using uuid_text = std::array<char, 36>;
uuid_text text_of(const uuid& id);
inline std::string_view view_of(const uuid_text& text) {
  return {text.data(), text.size()};
}

/// Accepts the 36-character form in any case; anything else is nullopt.
std::optional<uuid> parse_uuid(std::string_view text);

/// A version 7 UUID of this millisecond and these 74 random bits.
uuid make_uuid_v7(int64_t unix_ms, uint64_t random_high, uint64_t random_low);

/// A piece of a shared immutable buffer: payloads stay the bytes that the
/// request brought and are never copied on their way.
struct slice {
  std::shared_ptr<const std::string> owner;
  std::string_view view;

  static slice own(std::string text) {
    auto shared = std::make_shared<const std::string>(std::move(text));
    return {shared, std::string_view{*shared}};
  }
};

/// A JSON number: exact while both sides are integers.
struct number {
  bool integral = true;
  int64_t integer = 0;
  double real = 0;
};

} // namespace queen::domain
