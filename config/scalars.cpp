#include "config/scalars.hpp"

#include <absl/time/civil_time.h>
#include <absl/time/time.h>
#include <boost/endian/conversion.hpp>

#include <algorithm>
#include <bit>
#include <cstring>

namespace queen::domain {

namespace {

// Ids are read several times a message, so digits go by table.
constexpr auto hex_values = [] {
  std::array<int8_t, 256> values{};
  values.fill(-1);
  for (size_t i = 0; i < 10; ++i)
    values['0' + i] = static_cast<int8_t>(i);
  for (size_t i = 0; i < 6; ++i)
    values['a' + i] = values['A' + i] = static_cast<int8_t>(10 + i);
  return values;
}();
// Where a uuid's text has its bytes, and between them its dashes.
constexpr uint8_t byte_at[] = {0,  2,  4,  6,  9,  11, 14, 16,
                               19, 21, 24, 26, 28, 30, 32, 34};
constexpr uint8_t dash_at[] = {8, 13, 18, 23};

void put_digits(char* out, int width, int64_t value) {
  for (int i = width - 1; i >= 0; --i, value /= 10)
    out[i] = static_cast<char>('0' + value % 10);
}

/// Whether the text matches the pattern, in which `0` stands for any digit.
bool has_shape(std::string_view text, std::string_view pattern) {
  return std::equal(text.begin(), text.end(), pattern.begin(), pattern.end(),
                    [](char actual, char expected) {
                      return expected == '0' ? actual >= '0' && actual <= '9'
                                             : actual == expected;
                    });
}

/// Abseil also accepts white space, short fields, leap seconds and words such
/// as "infinite-future".
bool is_strict_iso(std::string_view text) {
  constexpr std::string_view date_time = "0000-00-00T00:00:00";
  constexpr size_t fraction_digits_max = 9;
  if (!has_shape(text.substr(0, date_time.size()), date_time) ||
      text[date_time.size() - 2] > '5')
    return false;
  text.remove_prefix(date_time.size());
  if (text.starts_with('.')) {
    auto end = text.find_first_not_of("0123456789", 1);
    if (end == 1 || end > fraction_digits_max + 1)
      return false;
    text.remove_prefix(end);
  }
  if (!text.starts_with('+') && !text.starts_with('-'))
    return text == "Z";
  text.remove_prefix(1);
  return has_shape(text, "00:00") || has_shape(text, "0000");
}

} // namespace

// All digits at once: with every vector instruction set, and without one.
uuid_text text_of(const uuid& id) {
  using block = uint8_t __attribute__((vector_size(16)));
  using signed_block = int8_t __attribute__((vector_size(16)));
  const auto bytes = std::bit_cast<block>(id.bytes);
  const block high = bytes >> 4, low = bytes & 15;
  auto digits = [](block of) {
    const auto values = std::bit_cast<signed_block>(of);
    return std::bit_cast<std::array<char, sizeof of>>(
      values + '0' + ((values > 9) & ('a' - '0' - 10)));
  };
  const auto front = digits(__builtin_shufflevector(
    high, low, 0, 16, 1, 17, 2, 18, 3, 19, 4, 20, 5, 21, 6, 22, 7, 23));
  const auto back = digits(__builtin_shufflevector(
    high, low, 8, 24, 9, 25, 10, 26, 11, 27, 12, 28, 13, 29, 14, 30, 15, 31));
  uuid_text text;
  std::memcpy(text.data(), front.data(), 8);
  std::memcpy(&text[9], &front[8], 4);
  std::memcpy(&text[14], &front[12], 4);
  std::memcpy(&text[19], back.data(), 4);
  std::memcpy(&text[24], &back[4], 12);
#pragma GCC unroll 4
  for (auto dash : dash_at)
    text[dash] = '-';
  return text;
}

std::string to_string(const uuid& id) {
  return std::string{view_of(text_of(id))};
}

std::optional<uuid> parse_uuid(std::string_view text) {
  if (text.size() != 36)
    return std::nullopt;
  uuid id;
  auto value_at = [text](size_t at) {
    return int{hex_values[static_cast<uint8_t>(text[at])]};
  };
  int all = 0; // negative once a digit is none
#pragma GCC unroll 16
  for (size_t i = 0; i < sizeof id.bytes; ++i) {
    int high = value_at(byte_at[i]), low = value_at(byte_at[i] + 1u);
    all |= high | low;
    id.bytes[i] = static_cast<uint8_t>(high << 4 | (low & 15));
  }
  bool dashes = std::all_of(std::begin(dash_at), std::end(dash_at),
                            [text](auto at) { return text[at] == '-'; });
  return all >= 0 && dashes ? std::optional{id} : std::nullopt;
}

uuid make_uuid_v7(int64_t unix_ms, uint64_t random_high, uint64_t random_low) {
  uuid id;
  boost::endian::store_big_s48(id.bytes.data(), unix_ms);
  // 12 random bits share two bytes with the version, 62 share eight with the
  // variant (RFC 9562, section 5.7).
  id.bytes[6] = static_cast<uint8_t>(0x70 | (random_high >> 8 & 0x0f));
  id.bytes[7] = static_cast<uint8_t>(random_high);
  boost::endian::store_big_u64(&id.bytes[8], random_low);
  id.bytes[8] = static_cast<uint8_t>(0x80 | (id.bytes[8] & 0x3f));
  return id;
}

iso_text iso_text_of(time_us at) {
  const int64_t micros = (at % second_us + second_us) % second_us;
  const auto civil =
    absl::CivilSecond{1970} + (at / second_us - (at % second_us < 0));
  iso_text text;
  std::string_view{"0000-00-00T00:00:00.000000Z"}.copy(text.data(),
                                                       text.size());
  put_digits(&text[0], 4, civil.year());
  put_digits(&text[5], 2, civil.month());
  put_digits(&text[8], 2, civil.day());
  put_digits(&text[11], 2, civil.hour());
  put_digits(&text[14], 2, civil.minute());
  put_digits(&text[17], 2, civil.second());
  put_digits(&text[20], 6, micros);
  return text;
}

std::string to_iso(time_us at) {
  const auto text = iso_text_of(at);
  return {text.data(), text.size()};
}

std::optional<time_us> parse_iso(std::string_view text) {
  absl::Time time;
  if (!is_strict_iso(text) ||
      !absl::ParseTime(absl::RFC3339_full, std::string{text}, &time, nullptr))
    return std::nullopt;
  return absl::ToUnixMicros(time);
}

} // namespace queen::domain
