#include "persistence/backup/location.hpp"

#include <algorithm>
#include <filesystem>

#include <linux/magic.h>
#include <sys/vfs.h>

namespace queen::persistence {

namespace {

bool is_within(const std::filesystem::path& path,
               std::filesystem::path directory) {
  if (directory.filename().empty())
    directory = directory.parent_path(); // drop a trailing slash
  return std::mismatch(directory.begin(), directory.end(), path.begin(),
                       path.end())
           .first == directory.end();
}

/// Of the nearest ancestor that exists.
file_system_kind file_system_of(std::filesystem::path path) {
  struct statfs info {};
  while (::statfs(path.c_str(), &info) != 0 && path.has_relative_path())
    path = path.parent_path();
  if (info.f_type == TMPFS_MAGIC || info.f_type == RAMFS_MAGIC)
    return file_system_kind::memory;
  return info.f_type == OVERLAYFS_SUPER_MAGIC ? file_system_kind::overlay
                                              : file_system_kind::durable;
}

} // namespace

result<void> check_backup_directory(const std::string& target,
                                    const std::string& data) {
  namespace fs = std::filesystem;
  std::error_code failed;
  // Resolve `..` and symbolic links in the parts that exist.
  const auto directory = fs::weakly_canonical(target, failed);
  const auto data_directory =
    failed ? fs::path{} : fs::weakly_canonical(fs::absolute(data), failed);
  if (failed)
    return error{errc::bad_request, target + ": " + failed.message()};
  if (is_within(directory, data_directory))
    return error{errc::bad_request,
                 target + " lies in the data directory of this node, with "
                          "which it would be lost"};
  if (fs::exists(directory, failed) && !fs::is_directory(directory, failed))
    return error{errc::backup_exists, target + " is a file"};
  return {};
}

bool is_inside(const std::string& path, const std::string& directory) {
  const auto resolve = [](const std::string& name) {
    std::error_code failed;
    const auto absolute = std::filesystem::absolute(name, failed);
    const auto resolved = std::filesystem::weakly_canonical(absolute, failed);
    return failed ? absolute.lexically_normal() : resolved;
  };
  return !directory.empty() && is_within(resolve(path), resolve(directory));
}

std::string location_warning(const std::string& path, file_system_kind kind) {
  if (is_within(path, "/tmp") || is_within(path, "/var/tmp"))
    return path +
           " is a temporary directory: the system cleans it, and systemd "
           "deletes a service's private copy when the service stops";
  if (kind == file_system_kind::memory)
    return path + " is on a memory file system and will not survive a reboot";
  if (is_within(path, "/var/lib/queen") &&
      !is_within(path, "/var/lib/queen/backups"))
    return path + " is deleted when the package is purged; use "
                  "/var/lib/queen/backups or another disk";
  if (kind == file_system_kind::overlay)
    return path + " is in a container's writable layer and is deleted with the "
                  "container; mount a volume there";
  return {};
}

std::string location_warning(const std::string& path) {
  std::error_code failed;
  auto resolved = std::filesystem::weakly_canonical(path, failed);
  if (failed)
    resolved = path;
  return location_warning(resolved.string(), file_system_of(resolved));
}

} // namespace queen::persistence
