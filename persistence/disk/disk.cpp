#include "persistence/disk/disk.hpp"

#include <algorithm>
#include <tuple>

namespace queen::persistence {

std::string parent_of(std::string_view path) {
  while (path.size() > 1 && path.back() == '/')
    path.remove_suffix(1);
  const auto slash = path.rfind('/');
  if (slash == std::string_view::npos)
    return ".";
  return slash == 0 ? "/" : std::string{path.substr(0, slash)};
}

result<disk_space> disk::space(const std::string& path) {
  const uint64_t percent = TRY(used_percent(path));
  return disk_space{percent << 40, (100 - percent) << 40};
}

// Each directory is durable before the next one is made in it. So when a
// process was killed in between, only the last one may not be, and the next
// process makes up for it.
result<void> plain_disk::make_directory(const std::string& path) {
  const auto parent = parent_of(path);
  if (has_directory(path)) {
    // If another user created it, this process may lack the permission.
    std::ignore = sync_directory(parent);
    return {};
  }
  TRY(make_directory(parent));
  TRY(make_one_directory(path));
  return sync_directory(parent);
}

result<std::optional<std::string>>
read_file(disk& on, const std::string& directory, const std::string& name) {
  auto names = TRY(on.list(directory));
  if (!std::ranges::contains(names, name))
    return std::optional<std::string>{};
  auto there = TRY(on.open(directory + "/" + name));
  auto size = TRY(there->size());
  std::string bytes(size, '\0');
  auto got = TRY(there->read_at(0, bytes));
  bytes.resize(got);
  return std::optional{std::move(bytes)};
}

result<void> replace_file(disk& on, const std::string& directory,
                          const std::string& name, std::string_view bytes,
                          std::string_view temporary_suffix) {
  auto path = directory + "/" + name;
  auto temporary = path + std::string{temporary_suffix};
  auto fresh = TRY(on.create(temporary));
  TRY(fresh->write_at(0, bytes));
  TRY(fresh->sync());
  TRY(on.rename(temporary, path));
  return on.sync_directory(directory);
}

} // namespace queen::persistence
