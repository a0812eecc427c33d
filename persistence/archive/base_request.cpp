#include "persistence/archive/base_request.hpp"

namespace queen::persistence {

result<void> base_request::load() {
  const std::lock_guard lock{mutex_};
  const auto stored = TRY(read_file(disk_, directory_, file_name));
  if (stored)
    ++pending_;
  return {};
}

result<void> base_request::record() {
  const std::lock_guard lock{mutex_};
  TRY(replace_file(disk_, directory_, file_name, ""));
  ++pending_;
  return {};
}

result<void> base_request::clear(uint64_t accepted) {
  const std::lock_guard lock{mutex_};
  if (pending_ != accepted)
    return {};
  pending_ = 0; // a file that stays only causes another base at the next boot
  TRY(disk_.remove(directory_ + "/" + file_name));
  return disk_.sync_directory(directory_);
}

} // namespace queen::persistence
