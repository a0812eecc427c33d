#include "actors/node/archive/unshipped_base.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::actors {

static result<bool> base_awaits_shipping(persistence::disk& storage,
                                         const std::string& path) {
  using persistence::backup_manifest;
  const auto entries = TRY(storage.list(path));
  if (std::count(entries.begin(), entries.end(), backup_manifest::file_name) !=
      0)
    return true;
  if (std::count(entries.begin(), entries.end(),
                 backup_manifest::incomplete_name) != 0)
    return false;
  for (const auto& entry : entries) {
    if (!entry.starts_with("group-"))
      continue;
    const auto files = TRY(storage.list(fmt::format("{}/{}", path, entry)));
    if (!files.empty())
      return true;
  }
  return false;
}

result<void> check_bases_shipped(persistence::disk& storage,
                                 const persistence::archive_spool& spool,
                                 int64_t now_us) {
  constexpr int64_t hours_max = 6, hour_us = 3'600'000'000;
  // The paths of bases sort by time, and end with the node's id.
  const auto cutoff =
    spool.base_path(std::max<int64_t>(now_us - hours_max * hour_us, 0));
  const auto node_suffix = cutoff.substr(cutoff.rfind('-'));
  const auto directory = cutoff.substr(0, cutoff.rfind('/'));
  auto names = storage.list(directory);
  if (!names) { // shipping may remove empty directories
    TRY(storage.make_directory(directory));
    names = TRY(storage.list(directory));
  }
  for (const auto& name : *names) {
    const auto path = fmt::format("{}/{}", directory, name);
    if (!name.starts_with("queen-") || !name.ends_with(node_suffix) ||
        path >= cutoff)
      continue;
    const bool is_waiting = TRY(base_awaits_shipping(storage, path));
    if (is_waiting)
      return error{
        errc::timeout,
        fmt::format(
          "the base {} still holds files after {} hours; check its shipping",
          path, hours_max)};
  }
  return {};
}

} // namespace queen::actors
