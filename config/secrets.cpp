#include "config/secrets.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>

#include <fmt/format.h>

namespace queen::config {

namespace {

// The path may name a device or a large file by mistake.
constexpr size_t secret_file_bytes_max = 64 << 10;

result<std::string> read_secret_file(const std::string& name,
                                     const std::string& path) {
  auto failure = [&](std::string_view problem) {
    return error{errc::bad_setting,
                 fmt::format("{}_FILE={}: {}", name, path, problem)};
  };
  std::ifstream file{path, std::ios::binary};
  std::string text(secret_file_bytes_max + 1, '\0');
  if (file)
    file.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (!file.is_open() || file.bad())
    return failure(
      fmt::format("cannot read the file: {}", std::strerror(errno)));
  text.resize(static_cast<size_t>(file.gcount()));
  if (text.size() > secret_file_bytes_max)
    return failure("the file is larger than 64 KiB");
  if (text.ends_with('\n'))
    text.resize(text.size() - (text.ends_with("\r\n") ? 2 : 1));
  if (text.empty() && !is_secret_list(name))
    return failure("the file is empty");
  return text;
}

} // namespace

bool is_secret_list(std::string_view name) {
  return name.ends_with("_ACCEPTED");
}

result<std::optional<std::string>>
read_secret(const std::map<std::string, std::string>& variables,
            const std::string& name) {
  const auto value = variables.find(name);
  const auto path = variables.find(name + "_FILE");
  if (path != variables.end() && !path->second.empty()) {
    if (value != variables.end() && !value->second.empty())
      return error{
        errc::bad_setting,
        fmt::format("{0} and {0}_FILE are both set; unset one of them", name)};
    auto content = TRY(read_secret_file(name, path->second));
    return std::optional{std::move(content)};
  }
  if (value == variables.end())
    return std::optional<std::string>{};
  auto text = value->second;
  // In a list of lines, a comma is part of a secret.
  if (is_secret_list(name) && !text.contains('\n'))
    std::replace(text.begin(), text.end(), ',', '\n');
  return std::optional{std::move(text)};
}

std::vector<std::string> secret_list(std::string_view lines) {
  std::vector<std::string> out;
  while (!lines.empty()) {
    auto line = lines.substr(0, lines.find('\n'));
    lines.remove_prefix(std::min(lines.size(), line.size() + 1));
    if (line.ends_with('\r'))
      line.remove_suffix(1);
    if (!line.empty())
      out.emplace_back(line);
  }
  return out;
}

} // namespace queen::config
