#include "actors/diagnostics/inspection/list_position.hpp"

#include <charconv>

#include <fmt/format.h>

namespace queen::actors {

namespace {

constexpr std::string_view core_prefix = "node.";

/// Consumes a leading number, and the dot after it if `expect_dot` is set.
template <class Number>
bool take_number(std::string_view& text, Number& out, bool expect_dot) {
  auto end = text.data() + text.size();
  auto parsed = std::from_chars(text.data(), end, out);
  if (parsed.ec != std::errc{})
    return false;
  text.remove_prefix(static_cast<size_t>(parsed.ptr - text.data()));
  if (!expect_dot)
    return true;
  bool dot = text.starts_with('.');
  text.remove_prefix(dot ? 1 : 0);
  return dot;
}

bool is_decimal_digit(char c) {
  return c >= '0' && c <= '9';
}

/// Consumes the leading digits and returns them without leading zeros.
std::string_view take_digits(std::string_view& text) {
  size_t end = 0;
  while (end < text.size() && is_decimal_digit(text[end]))
    ++end;
  auto out = text.substr(0, end);
  text.remove_prefix(end);
  while (out.size() > 1 && out.front() == '0')
    out.remove_prefix(1);
  return out;
}

} // namespace

std::string to_text(const list_position& position) {
  if (!position.group)
    return fmt::format("{}{}", core_prefix, position.core);
  auto& loaded = position.loaded;
  auto out = fmt::format("{}.{}.{}.{}.{}.{}", *position.group, loaded.kind,
                         loaded.number, loaded.at.buckets, loaded.at.bucket,
                         loaded.at.visited);
  return loaded.name.empty() ? out : out + "/" + loaded.name;
}

std::optional<list_position> parse_list_position(std::string_view text) {
  list_position out;
  if (text.starts_with(core_prefix)) {
    text.remove_prefix(core_prefix.size());
    bool valid = take_number(text, out.core, false) && text.empty();
    return valid ? std::optional{out} : std::nullopt;
  }
  uint32_t group = 0;
  auto& loaded = out.loaded;
  if (!take_number(text, group, true) ||
      !take_number(text, loaded.kind, true) ||
      !take_number(text, loaded.number, true) ||
      !take_number(text, loaded.at.buckets, true) ||
      !take_number(text, loaded.at.bucket, true) ||
      !take_number(text, loaded.at.visited, false))
    return std::nullopt;
  if (!text.empty() && (text.front() != '/' || text.size() == 1))
    return std::nullopt;
  loaded.name = text.empty() ? text : text.substr(1);
  out.group = group;
  return out;
}

bool id_before(std::string_view a, std::string_view b) {
  while (!a.empty() && !b.empty()) {
    if (is_decimal_digit(a.front()) && is_decimal_digit(b.front())) {
      auto x = take_digits(a), y = take_digits(b);
      if (x != y)
        return x.size() != y.size() ? x.size() < y.size() : x < y;
    } else if (a.front() != b.front()) {
      return a.front() < b.front();
    } else {
      a.remove_prefix(1);
      b.remove_prefix(1);
    }
  }
  return a.empty() && !b.empty();
}

} // namespace queen::actors
