// The paths within a node's data directory.

#pragma once

#include <cstdint>
#include <string>

namespace queen::actors {

inline std::string log_directory(const std::string& data_directory) {
  return data_directory + "/log";
}

inline std::string store_directory(const std::string& data_directory,
                                   uint32_t group) {
  return data_directory + "/group-" + std::to_string(group);
}

} // namespace queen::actors
