#include "net/api/times.hpp"

#include <algorithm>
#include <charconv>

namespace queen::net {

namespace {

constexpr std::string_view example = "2026-07-30T11:02:44Z";

// The length of `2026-07-30`.
constexpr size_t date_length = 10;

parsed_time invalid_time(std::string problem) {
  return {0, std::move(problem)};
}

} // namespace

parsed_time read_time(std::string_view text) {
  int64_t number = 0;
  auto end = text.data() + text.size();
  auto parsed = std::from_chars(text.data(), end, number);
  // A query string carries milliseconds as text. Shorter numbers are years or
  // dates.
  if (parsed.ec == std::errc{} && parsed.ptr == end &&
      (number == 0 || text.size() >= date_length))
    return read_milliseconds(number);
  if (auto time = domain::parse_iso(text))
    return {*time, {}};
  std::string iso{text};
  if (iso.size() <= date_length)
    return invalid_time("must be a time with its zone, like " +
                        std::string{example});
  if (iso[date_length] == ' ' || iso[date_length] == 't')
    iso[date_length] = 'T';
  if (iso.back() == 'z')
    iso.back() = 'Z';
  auto zone = iso.find_first_of("Z+- ", date_length);
  if (zone == std::string::npos) {
    bool is_time =
      iso[date_length] == 'T' && domain::parse_iso(iso + "Z").has_value();
    return invalid_time(is_time
                          ? "has no zone: add Z for UTC, or an offset like "
                            "+02:00"
                          : "must be an ISO 8601 time with its zone, like " +
                              std::string{example});
  }
  if (iso[zone] == ' ') // an unencoded `+` in a URL
    iso[zone] = '+';
  if (iso[zone] != 'Z' && iso.size() == zone + 3)
    iso += ":00";
  if (std::count(iso.begin() + date_length,
                 iso.begin() + static_cast<long>(zone), ':') == 1)
    iso.insert(zone, ":00");
  if (auto time = domain::parse_iso(iso))
    return {*time, {}};
  return invalid_time("must be an ISO 8601 time with its zone, like " +
                      std::string{example});
}

parsed_time read_milliseconds(int64_t number) {
  // Read as seconds, this range starts in 2001; as milliseconds, it ends in
  // 1973.
  constexpr int64_t seconds_from = 1'000'000'000, seconds_to = 100'000'000'000;
  // Read as microseconds, this is 1973; as milliseconds, the year 5138.
  constexpr int64_t finer_from = 100'000'000'000'000;
  if (number < 0)
    return invalid_time("must be milliseconds since 1970, or an ISO 8601 time");
  if (number >= seconds_from && number < seconds_to)
    return invalid_time("is a time in seconds; send milliseconds, " +
                        std::to_string(number) + "000");
  if (number >= finer_from)
    return invalid_time(
      "is a time in microseconds or finer; send milliseconds, "
      "like " +
      std::to_string(number).substr(0, 13));
  return {number * 1000, {}};
}

} // namespace queen::net
