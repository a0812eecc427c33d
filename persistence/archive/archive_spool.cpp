#include "persistence/archive/archive_spool.hpp"

#include "config/scalars.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>

namespace queen::persistence {

static constexpr std::string_view unfinished_suffix = ".tmp";

result<uint64_t> space_below(disk& storage, const std::string& path,
                             unsigned percent) {
  const auto space = TRY(storage.space(path));
  const auto limit = (space.used + space.available) / 100 * percent;
  return limit - std::min(limit, space.used);
}

bool has_spooled_files(disk& storage, const std::string& directory) {
  for (std::vector<std::string> paths{directory}; !paths.empty();) {
    const auto path = std::move(paths.back());
    paths.pop_back();
    const auto names = storage.list(path);
    if (!names)
      return true;
    for (const auto& name : *names)
      if (!spool_marker::is_file_name(name))
        paths.push_back(fmt::format("{}/{}", path, name));
  }
  return false;
}

archive_spool::archive_spool(disk& storage, options settings)
  : disk_(storage), options_(std::move(settings)), writer_(options_.random()),
    waiting_(options_.groups) {}

result<std::optional<spool_marker>> archive_spool::read_marker() const {
  const auto directory = cluster_directory();
  if (!disk_.list(directory))
    TRY(disk_.make_directory(directory));
  const auto text =
    TRY(read_file(disk_, directory, spool_marker::file_name(options_.node)));
  if (!text)
    return std::optional<spool_marker>{};
  auto marker = TRY(decode_spool_marker(*text));
  return std::optional{std::move(marker)};
}

result<void> archive_spool::write_marker(const spool_marker& marker) {
  return replace_file(disk_, cluster_directory(),
                      spool_marker::file_name(options_.node), encode(marker),
                      unfinished_suffix);
}

result<bool> archive_spool::is_reported_missing(const std::string& base) const {
  const auto names = TRY(disk_.list(cluster_directory()));
  return std::ranges::binary_search(
    names, spool_marker::report_name(options_.node, base));
}

result<void> archive_spool::scan() {
  for (uint32_t group = 0; group < options_.groups; ++group)
    TRY(scan_group(group));
  has_scanned_ = true;
  return {};
}

result<void> archive_spool::scan_group(uint32_t group) {
  const auto directory =
    archive_log_directory(options_.root, options_.cluster, group);
  auto names = disk_.list(directory);
  if (!names || !has_scanned_) {
    TRY(disk_.make_directory(directory));
    names = TRY(disk_.list(directory));
  }
  auto& waiting = waiting_[group];
  std::erase_if(waiting, [&](const auto& known) {
    return !std::binary_search(names->begin(), names->end(), known.first);
  });
  for (const auto& name : *names) {
    if (waiting.contains(name))
      continue;
    const bool is_unfinished = name.ends_with(unfinished_suffix);
    const auto parsed = archive_file_name::parse(
      is_unfinished ? name.substr(0, name.rfind('.')) : name);
    if (!parsed || parsed->node != options_.node)
      continue;
    const auto path = fmt::format("{}/{}", directory, name);
    if (is_unfinished) {
      TRY(disk_.remove(path));
      continue;
    }
    auto& found = waiting[name];
    if (const auto opened = disk_.open(path))
      found.bytes = TRY((*opened)->size());
  }
  // A file from before the boot has its age only in its header.
  for (auto& [name, oldest] : waiting) {
    if (oldest.pending_since)
      break;
    const auto contents =
      read_archive_file(disk_, fmt::format("{}/{}", directory, name));
    if (!contents) {
      const auto present = TRY(disk_.list(directory));
      if (!std::binary_search(present.begin(), present.end(), name))
        continue; // it was just shipped
    }
    // An unreadable file may be of any age.
    oldest.pending_since = contents ? contents->pending_since : 0;
    break;
  }
  return {};
}

std::optional<int64_t> archive_spool::pending_since() const {
  int64_t oldest = INT64_MAX;
  for (const auto& files : waiting_)
    for (const auto& [name, waiting] : files)
      oldest = std::min(oldest, waiting.pending_since.value_or(INT64_MAX));
  return oldest == INT64_MAX ? std::nullopt : std::optional{oldest};
}

bool archive_spool::has_waiting_entry(uint32_t group, uint64_t index) const {
  return std::ranges::any_of(waiting_[group], [index](const auto& waiting) {
    const auto name = archive_file_name::parse(waiting.first);
    return !name || name->first <= index;
  });
}

uint64_t archive_spool::log_bytes() const {
  uint64_t total = 0;
  for (const auto& files : waiting_)
    for (const auto& [name, waiting] : files)
      total += waiting.bytes;
  return total;
}

result<uint64_t>
archive_spool::waiting_base_bytes(const std::string& path) const {
  const auto entries = TRY(disk_.list(path));
  const auto has = [&](const char* entry) {
    return std::count(entries.begin(), entries.end(), entry) != 0;
  };
  if (has(backup_manifest::incomplete_name) && !has(backup_manifest::file_name))
    return uint64_t{0};
  // Each file counts at least one byte, also if it cannot be opened.
  uint64_t bytes = has(backup_manifest::file_name) ? 1 : 0;
  for (const auto& entry : entries) {
    if (!entry.starts_with("group-"))
      continue;
    const auto files = TRY(disk_.list(fmt::format("{}/{}", path, entry)));
    bytes += files.size();
    for (const auto& name : files)
      if (const auto opened =
            disk_.open(fmt::format("{}/{}/{}", path, entry, name)))
        bytes += TRY((*opened)->size());
  }
  return bytes;
}

result<void> archive_spool::scan_bases() {
  const auto directory =
    archive_base_directory(options_.root, options_.cluster);
  if (!disk_.list(directory)) // shipping may remove empty directories
    TRY(disk_.make_directory(directory));
  const auto names = TRY(disk_.list(directory));
  std::vector<uint64_t> sizes;
  for (const auto& name : names)
    if (name.starts_with("queen-") && name.ends_with(base_suffix())) {
      const auto bytes =
        TRY(waiting_base_bytes(fmt::format("{}/{}", directory, name)));
      sizes.push_back(bytes);
    }
  base_bytes_ = std::move(sizes);
  return {};
}

bool archive_spool::has_waiting_base() const {
  return std::any_of(base_bytes_.begin(), base_bytes_.end(),
                     [](auto bytes) { return bytes != 0; });
}

result<void> archive_spool::check_base_capacity() const {
  const auto bytes =
    std::accumulate(base_bytes_.begin(), base_bytes_.end(), uint64_t{0});
  if (bytes == 0 || (bytes <= options_.bytes_max / 2 &&
                     bytes + log_bytes() <= options_.bytes_max))
    return {};
  return error{
    errc::storage_full,
    "QUEEN_ARCHIVE_MAX_MB leaves no space for another base until those in " +
      options_.root + " are shipped"};
}

result<void> archive_spool::check_capacity() const {
  auto total = log_bytes();
  // An earlier version may have left more, which must not stop the log files.
  if (!base_bytes_.empty())
    total += std::min(
      options_.bytes_max / 2,
      std::accumulate(base_bytes_.begin(), base_bytes_.end() - 1, uint64_t{0}));
  // A single entry above the limit must not stop the archive for good.
  if (total != 0 && total + needed_bytes_ > options_.bytes_max)
    return error{errc::storage_full,
                 "the files in " + options_.root +
                   " have reached QUEEN_ARCHIVE_MAX_MB; check their shipping"};
  const auto available =
    TRY(space_below(disk_, options_.root, options_.disk_percent_max));
  if (available <= needed_bytes_)
    return error{errc::storage_full,
                 fmt::format("the disk of {} would be more than {}% full",
                             options_.root, options_.disk_percent_max)};
  return {};
}

result<void> archive_spool::write(const archive_file& contents) {
  const auto bytes = encode(contents);
  needed_bytes_ = bytes.size();
  TRY(check_capacity());
  needed_bytes_ = 0;
  const auto directory =
    archive_log_directory(options_.root, options_.cluster, contents.group);
  const auto name =
    archive_file_name{contents.previous.index + 1, contents.last().index,
                      options_.node, writer_}
      .text();
  const auto written =
    replace_file(disk_, directory, name, bytes, unfinished_suffix);
  if (!written) {
    writer_ = options_.random(); // the file may have its final name already
    return written.reason();
  }
  waiting_[contents.group][name] = {bytes.size(), contents.pending_since};
  return {};
}

std::string archive_spool::base_suffix() const {
  return fmt::format("Z-node{}", options_.node);
}

std::string archive_spool::base_name(int64_t time_us) const {
  auto time = domain::to_iso(time_us);
  time.erase(time.find('.'));
  std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
  return "queen-" + time + base_suffix();
}

std::string archive_spool::base_path(int64_t time_us) const {
  return archive_base_directory(options_.root, options_.cluster) + "/" +
         base_name(time_us);
}

result<void> archive_spool::remove_base_remains() {
  const auto directory =
    archive_base_directory(options_.root, options_.cluster);
  TRY(disk_.make_directory(directory));
  const auto names = TRY(disk_.list(directory));
  for (const auto& name : names) {
    if (!name.starts_with("queen-") || !name.ends_with(base_suffix()))
      continue;
    const auto path = fmt::format("{}/{}", directory, name);
    const auto entries = TRY(disk_.list(path));
    const auto has = [&](const char* entry) {
      return std::count(entries.begin(), entries.end(), entry) != 0;
    };
    const auto is_empty_store = [&](const std::string& entry) {
      const auto files = disk_.list(fmt::format("{}/{}", path, entry));
      return entry.starts_with("group-") && files && files->empty();
    };
    // A base without a manifest may be complete and partly shipped.
    if (has(backup_manifest::incomplete_name) &&
        !has(backup_manifest::file_name))
      TRY(remove_backup(disk_, path));
    else if (std::all_of(entries.begin(), entries.end(), is_empty_store))
      TRY(disk_.remove_directory(path));
  }
  return {};
}

} // namespace queen::persistence
