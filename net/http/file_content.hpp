// Reads a small configuration file, to notice changes by content: tools that
// replace certificates and keys often preserve modification times.

#pragma once

#include <fstream>
#include <optional>
#include <sstream>
#include <string>

namespace queen::net {

/// None if the file cannot be opened.
inline std::optional<std::string> file_content(const std::string& path) {
  const std::ifstream in{path, std::ios::binary};
  if (!in)
    return std::nullopt;
  std::ostringstream out;
  out << in.rdbuf();
  return std::move(out).str();
}

} // namespace queen::net
