#include "actors/diagnostics/rules/wording.hpp"

#include "actors/protocol/events.hpp"
#include "config/json/json_writer.hpp"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>

namespace queen::actors::diagnostics {

std::string format_age(domain::time_us from, domain::time_us now) {
  using events::pluralize;
  auto minutes = std::max<domain::time_us>(0, now - from) / 60'000'000;
  if (minutes < 120)
    return pluralize(static_cast<uint64_t>(minutes), "minute");
  if (minutes < 2880)
    return pluralize(static_cast<uint64_t>(minutes / 60), "hour");
  return pluralize(static_cast<uint64_t>(minutes / 1440), "day");
}

std::string format_time(domain::time_us time) {
  auto text = domain::to_iso(time).substr(0, 19);
  text[10] = ' ';
  return text + " UTC";
}

std::string path_segment(std::string_view name) {
  std::string out;
  for (unsigned char c : name)
    if (isalnum(c) || c == '-' || c == '_' || c == '.' || c == '~')
      out += static_cast<char>(c);
    else
      out += fmt::format("%{:02X}", c);
  return out;
}

std::string json_string(const std::string& text) {
  return json_writer{}.text(text).take();
}

std::string excerpt(std::string_view text) {
  auto end = std::min<size_t>(text.size(), 1024);
  while (end < text.size() && end > 0 && (text[end] & 0xC0) == 0x80)
    --end;
  return std::string{text.substr(0, end)};
}

std::string group_label(std::string_view group) {
  return group == domain::queue_mode_group ? "the default consumer group"
                                           : std::string{group};
}

} // namespace queen::actors::diagnostics
