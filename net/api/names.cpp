#include "net/api/names.hpp"

#include "config/json/json_text.hpp"

#include <fmt/format.h>

namespace queen::net {

std::string path_name_problem(std::string_view kind, std::string_view name,
                              const limits& bounds) {
  if (!is_utf8(name))
    return fmt::format("{} is not UTF-8", kind);
  if (name.size() > bounds.name_bytes_max)
    return fmt::format("{} is longer than {} bytes", kind,
                       bounds.name_bytes_max);
  return {};
}

result<void> check_path_name(std::string_view kind, std::string_view name,
                             const limits& bounds) {
  if (auto problem = path_name_problem(kind, name, bounds); !problem.empty())
    return error{errc::bad_request, std::move(problem)};
  return {};
}

std::string check_path_names(std::string_view method, std::string_view pattern,
                             const std::vector<std::string>& parameters,
                             const limits& bounds) {
  if (method == "DELETE" || parameters.empty())
    return {};
  size_t next = 0;
  for (auto segment : path_segments(pattern)) {
    if (!segment.starts_with(':') && !segment.starts_with('*'))
      continue;
    const auto kind = segment.substr(1);
    const auto& name = parameters.at(next++);
    if (kind != "queue" && kind != "partition" && kind != "group")
      continue;
    if (auto problem = path_name_problem(kind, name, bounds); !problem.empty())
      return problem;
    if (method != "GET" && is_dot_segment(name))
      return fmt::format("{} {}", kind, dot_segment_message);
  }
  return {};
}

std::string printable_name(std::string_view name) {
  std::string out;
  while (!name.empty()) {
    const auto length = utf8_length(name.data(), name.data() + name.size());
    if (length == 0)
      out += fmt::format("\uFFFD{:02X}", static_cast<unsigned char>(name[0]));
    out += name.substr(0, length);
    name.remove_prefix(std::max<size_t>(length, 1));
  }
  return out;
}

} // namespace queen::net
