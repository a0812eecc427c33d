#include "persistence/store/rocks/store_files.hpp"

#include "persistence/disk/posix_disk.hpp"

#include <algorithm>
#include <filesystem>

#include <unistd.h>

namespace queen::persistence {

namespace {

bool is_numbered_file(std::string_view name, std::string_view prefix,
                      std::string_view suffix) {
  constexpr size_t digits_min = 6;
  if (name.size() < prefix.size() + digits_min + suffix.size() ||
      !name.starts_with(prefix) || !name.ends_with(suffix))
    return false;
  name.remove_prefix(prefix.size());
  name.remove_suffix(suffix.size());
  return name.find_first_not_of("0123456789") == std::string_view::npos;
}

// RocksDB's write-ahead logs stay empty. That tells them from `20250101.log`.
bool is_store_file(const std::filesystem::path& file) {
  const auto name = file.filename().string();
  std::error_code failed;
  if (is_numbered_file(name, "", ".log"))
    return name.front() == '0' || std::filesystem::is_empty(file, failed);
  return name == "CURRENT" || name == "IDENTITY" || name == "LOCK" ||
         name == "LOG" || name == "PURGED" || name == "PURGED.new" ||
         is_numbered_file(name, "LOG.old.", "") ||
         is_numbered_file(name, "MANIFEST-", "") ||
         is_numbered_file(name, "OPTIONS-", "") ||
         is_numbered_file(name, "OPTIONS-", ".dbtmp") ||
         is_numbered_file(name, "", ".dbtmp") ||
         is_numbered_file(name, "", ".sst") ||
         is_numbered_file(name, "", ".blob");
}

bool identifies_store(const std::string& name) {
  return is_numbered_file(name, "MANIFEST-", "") ||
         is_numbered_file(name, "", ".sst");
}

} // namespace

bool is_foreign_path(const std::string& path) {
  const auto names = posix_disk{}.list(path);
  std::error_code failed;
  if (!names) // opening the store reports any other reason
    return std::filesystem::is_regular_file(path, failed);
  return std::ranges::none_of(*names, identifies_store) &&
         std::ranges::any_of(*names, [&](const std::string& name) {
           return !name.starts_with('.') && name != "lost+found" &&
                  !is_store_file(path + "/" + name);
         });
}

result<void> remove_store_files(const std::string& directory) {
  std::error_code failed;
  if ((!std::filesystem::exists(directory, failed) && !failed) ||
      is_foreign_path(directory))
    return {};
  posix_disk files;
  const auto prefix = directory + "/";
  const auto names = TRY(files.list(directory));
  for (const auto& name : names)
    if (is_store_file(prefix + name))
      TRY(files.remove(prefix + name));
  ::rmdir(directory.c_str()); // fails if other files remain
  return {};
}

} // namespace queen::persistence
