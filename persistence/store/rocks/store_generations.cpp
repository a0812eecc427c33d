#include "persistence/store/rocks/store_generations.hpp"

#include "config/ensure.hpp"
#include "persistence/disk/posix_disk.hpp"
#include "persistence/store/rocks/store_files.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <tuple>
#include <utility>

namespace queen::persistence {

namespace {

namespace fs = std::filesystem;

/// In ascending order.
std::vector<uint64_t> generation_numbers(const std::string& name) {
  std::vector<uint64_t> found;
  const auto prefix = fs::path{name}.filename().string() + ".";
  std::error_code failed;
  if (fs::exists(name, failed))
    found.push_back(0);
  for (const auto& entry :
       fs::directory_iterator{fs::absolute(name).parent_path(), failed}) {
    const auto other = entry.path().filename().string();
    if (!other.starts_with(prefix))
      continue;
    uint64_t number = 0;
    std::from_chars(other.data() + prefix.size(), other.data() + other.size(),
                    number);
    if (number != 0 && other == prefix + std::to_string(number))
      found.push_back(number);
  }
  std::sort(found.begin(), found.end());
  return found;
}

bool has_store_files(const std::string& directory) {
  std::error_code failed;
  const fs::directory_iterator entries{directory, failed};
  return std::any_of(begin(entries), end(entries), [](const auto& entry) {
    return entry.path().filename() == "CURRENT" ||
           entry.path().extension() == ".sst";
  });
}

/// RocksDB gives a store a random id, which a copy of its directory keeps and a
/// snapshot does not.
result<bool> is_directory_copy(const std::string& first,
                               const std::string& second) {
  posix_disk files;
  const auto id = TRY(read_file(files, first, "IDENTITY"));
  const auto other_id = TRY(read_file(files, second, "IDENTITY"));
  if (!id || id->empty() || id != other_id)
    return false;
  // Newer versions also record it in the manifest, so snapshots inherit it.
  const auto names = TRY(files.list(first));
  for (const auto& name : names) {
    if (!name.starts_with("MANIFEST-"))
      continue;
    const auto manifest = TRY(read_file(files, first, name));
    if (manifest && manifest->find(*id) != std::string::npos)
      return false;
  }
  return true;
}

} // namespace

result<store_generations> store_generations::find(const std::string& name) {
  store_generations found{name};
  found.replaced_ = generation_numbers(name);
  if (found.replaced_.empty())
    return found;
  found.newest_ = found.replaced_.back();
  found.replaced_.pop_back();
  // A copy arrives whole, by one rename. Anything else would open as an empty
  // store.
  if (!found.replaced_.empty() && !has_store_files(found.newest()))
    return error{errc::recovery_needed,
                 found.newest() +
                   " is not a store, but its name makes it the "
                   "successor of " +
                   found.directory_of(found.replaced_.back()) +
                   ". Move it out of the data directory"};
  if (is_foreign_path(found.newest()))
    return error{errc::recovery_needed,
                 found.newest() +
                   " was not created by Queen, which needs that name. Move it "
                   "out of the data directory, or set QUEEN_RAFT_DIR to a "
                   "directory of Queen's own"};
  for (const auto generation : found.replaced_) {
    const auto older = found.directory_of(generation);
    if (has_store_files(older) && TRY(is_directory_copy(found.newest(), older)))
      return error{errc::recovery_needed,
                   fmt::format("{} and {} are copies of one store, and the "
                               "second would replace the first. Move the one "
                               "that you made out of the data directory",
                               older, found.newest())};
  }
  return found;
}

void store_generations::remove_replaced() {
  for (const auto generation : std::exchange(replaced_, {})) {
    ENSURE(generation < newest_);
    // After a failure, the next open tries again.
    std::ignore = remove_store_files(directory_of(generation));
  }
}

result<void> store_generations::remove_all() {
  remove_replaced();
  return remove_store_files(newest());
}

std::string store_generations::directory_of(uint64_t generation) const {
  return generation == 0 ? name_ : name_ + "." + std::to_string(generation);
}

} // namespace queen::persistence
