// A private directory that lives as long as this object. It is locked, so that
// a later process can tell what a killed one has left, and remove it.

#pragma once

#include "config/error.hpp"

#include <memory>

namespace queen::net {

class scratch_directory {
public:
  /// Errors: io_failed.
  static result<std::unique_ptr<scratch_directory>>
  create(const std::string& parent);
  ~scratch_directory();
  scratch_directory(const scratch_directory&) = delete;
  scratch_directory& operator=(const scratch_directory&) = delete;

  const std::string& path() const { return path_; }

private:
  /// Takes over the directory if it is this user's and not locked.
  explicit scratch_directory(std::string path);

  const std::string path_;
  const int descriptor_;
  bool is_owner_ = false;
};

} // namespace queen::net
