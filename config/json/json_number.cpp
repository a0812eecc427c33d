#include "config/json/json_number.hpp"

#include <charconv>
#include <cmath>

namespace queen::domain {

std::optional<number> parse_number(std::string_view json) {
  if (json.empty() || (json[0] != '-' && (json[0] < '0' || json[0] > '9')))
    return std::nullopt; // from_chars would also accept inf and nan
  auto end = json.data() + json.size();
  number out;
  auto parsed_integer = std::from_chars(json.data(), end, out.integer);
  if (parsed_integer.ec == std::errc{} && parsed_integer.ptr == end) {
    out.real = static_cast<double>(out.integer);
    return out;
  }
  out = {};
  out.integral = false;
  auto real = std::from_chars(json.data(), end, out.real);
  if (real.ec != std::errc{} || real.ptr != end || !std::isfinite(out.real))
    return std::nullopt;
  return out;
}

std::optional<number> add(const number& a, const number& b) {
  number out;
  if (a.integral && b.integral) {
    if (__builtin_add_overflow(a.integer, b.integer, &out.integer))
      return std::nullopt;
    out.real = static_cast<double>(out.integer);
    return out;
  }
  out.integral = false;
  out.real = (a.integral ? static_cast<double>(a.integer) : a.real) +
             (b.integral ? static_cast<double>(b.integer) : b.real);
  if (!std::isfinite(out.real))
    return std::nullopt;
  return out;
}

bool less(const number& a, const number& b) {
  if (a.integral && b.integral)
    return a.integer < b.integer;
  return (a.integral ? static_cast<double>(a.integer) : a.real) <
         (b.integral ? static_cast<double>(b.integer) : b.real);
}

std::string to_json(const number& value) {
  if (value.integral)
    return std::to_string(value.integer);
  char text[32];
  auto end = std::to_chars(text, text + sizeof text, value.real).ptr;
  return {text, end};
}

} // namespace queen::domain
