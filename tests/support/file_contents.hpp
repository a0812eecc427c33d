// Tests are not optimized, so a loop over each byte of a 64 MiB log segment
// takes seconds, and minutes with sanitizers. These functions work in blocks.
#pragma once

#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <string_view>

namespace queen::test {

/// Empty if the file is missing, because a running node deletes files.
inline std::string file_contents(const std::filesystem::path& path) {
  std::ostringstream contents;
  contents << std::ifstream{path, std::ios::binary}.rdbuf();
  return std::move(contents).str();
}

/// The position of the last byte that is not zero, or `npos`.
inline size_t last_nonzero_byte(std::string_view bytes) {
  const std::string zeros(4096, '\0');
  while (bytes.ends_with(zeros))
    bytes.remove_suffix(zeros.size());
  return bytes.find_last_not_of('\0');
}

} // namespace queen::test
