#include "net/daemon/scratch_directory.hpp"

#include "persistence/disk/posix_disk.hpp"

#include <spdlog/spdlog.h>

#include <cstring>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

namespace queen::net {

scratch_directory::scratch_directory(std::string path)
  : path_(std::move(path)),
    descriptor_(
      ::open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)) {
  struct stat status {};
  is_owner_ = descriptor_ >= 0 &&
              ::flock(descriptor_, LOCK_EX | LOCK_NB) == 0 &&
              ::fstat(descriptor_, &status) == 0 && status.st_nlink != 0 &&
              status.st_uid == ::geteuid();
}

scratch_directory::~scratch_directory() {
  if (is_owner_)
    if (const auto removed = persistence::posix_disk{}.remove_directory(path_);
        !removed)
      spdlog::warn("{}", removed.reason().detail);
  if (descriptor_ >= 0)
    ::close(descriptor_);
}

result<std::unique_ptr<scratch_directory>>
scratch_directory::create(const std::string& parent) {
  const std::string prefix = "queend-history-scratch.", random = "XXXXXX";
  const auto directory = parent + "/";
  const auto names = TRY(persistence::posix_disk{}.list(parent));
  for (const auto& name : names)
    if (name.starts_with(prefix) &&
        name.size() == prefix.size() + random.size()) {
      const scratch_directory abandoned{directory + name};
    }
  // Another process may take a new directory for abandoned before it is locked.
  constexpr int attempts_max = 10;
  const auto pattern = directory + prefix + random;
  for (int attempt = 0; attempt < attempts_max; ++attempt) {
    auto path = pattern;
    if (!::mkdtemp(path.data()))
      break;
    std::unique_ptr<scratch_directory> out{new scratch_directory{path}};
    if (out->is_owner_)
      return out;
  }
  return error{errc::io_failed, "cannot create a scratch directory in " +
                                  parent +
                                  " (TMPDIR): " + std::strerror(errno)};
}

} // namespace queen::net
