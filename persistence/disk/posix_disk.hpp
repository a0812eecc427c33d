// The machine's own file system. What it makes is for its own user alone.

#pragma once

#include "persistence/disk/disk.hpp"

#include <sys/types.h>

namespace queen::persistence {

/// Messages lie in the data directory, and are nobody else's to read.
inline constexpr mode_t private_file_mode = 0600;
inline constexpr mode_t private_directory_mode = 0700;

class posix_disk : public plain_disk {
public:
  result<std::unique_ptr<file>> create(const std::string& path,
                                       buffering how) override;
  result<std::unique_ptr<file>> open(const std::string& path,
                                     buffering how) override;
  result<void> rename(const std::string& from, const std::string& to) override;
  result<void> remove(const std::string& path) override;
  result<std::vector<std::string>> list(const std::string& path) override;
  result<void> remove_directory(const std::string& path) override;
  result<void> sync_directory(const std::string& path) override;
  result<std::unique_ptr<directory_lock>>
  lock(const std::string& directory) override;
  result<unsigned> used_percent(const std::string& path) override;
  result<disk_space> space(const std::string& path) override;

private:
  bool has_directory(const std::string& path) const override;
  result<void> make_one_directory(const std::string& path) override;
};

} // namespace queen::persistence
