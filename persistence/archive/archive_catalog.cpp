#include "persistence/archive/archive_catalog.hpp"

#include "config/scalars.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace queen::persistence {

namespace {

result<void> catalog_bases(archive_catalog& out) {
  const auto directory = archive_base_directory(out.root, out.cluster) + "/";
  const auto names =
    TRY(out.storage->list(archive_base_directory(out.root, out.cluster)));
  for (const auto& name : names) {
    const auto path = directory + name;
    if (!name.starts_with("queen-")) {
      ++out.unknown_files;
      continue;
    }
    auto manifest = read_manifest(*out.storage, path);
    if (manifest &&
        (manifest->cluster != out.cluster ||
         (!out.bases.empty() && manifest->groups.size() != out.groups())))
      manifest = error{errc::damaged, path + " belongs to another cluster"};
    if (manifest) {
      out.files.resize(manifest->groups.size());
      out.bases.push_back({path, std::move(*manifest)});
      continue;
    }
    if (manifest.reason().code == errc::format_newer)
      return manifest.reason();
    if (manifest.reason().code != errc::recovery_needed)
      ++out.corrupt_manifests;
    out.warn("skipping a base: " + manifest.reason().detail);
  }
  return {};
}

result<void> catalog_log_files(archive_catalog& out) {
  auto directories = TRY(out.storage->list(
    parent_of(archive_log_directory(out.root, out.cluster, 0))));
  for (uint32_t group = 0; group < out.groups(); ++group) {
    if (std::erase(directories, std::to_string(group)) == 0)
      continue;
    const auto names = TRY(
      out.storage->list(archive_log_directory(out.root, out.cluster, group)));
    auto& files = out.files[group];
    for (const auto& name : names)
      if (const auto parsed = archive_file_name::parse(name))
        files.push_back(*parsed);
    out.unknown_files += names.size() - files.size();
    std::stable_sort(files.begin(), files.end(),
                     [](auto& a, auto& b) { return a.first < b.first; });
  }
  out.unknown_files += directories.size();
  return {};
}

} // namespace

std::string archive_base_directory(const std::string& root,
                                   const std::string& cluster) {
  return fmt::format("{}/{}/base", root, cluster);
}

std::string archive_log_directory(const std::string& root,
                                  const std::string& cluster, uint32_t group) {
  return fmt::format("{}/{}/log/{}", root, cluster, group);
}

result<std::vector<std::string>> archived_clusters(disk& storage,
                                                   const std::string& root) {
  auto names = TRY(storage.list(root));
  std::erase_if(names, [](auto& name) { return !domain::parse_uuid(name); });
  return names;
}

result<archive_file> read_archive_file(disk& storage, const std::string& path) {
  const auto opened = TRY(storage.open(path));
  const auto size = TRY(opened->size());
  if (size > INT32_MAX)
    return error{errc::damaged, path + ": too large for a log file"};
  std::string bytes(size, '\0');
  const auto count = TRY(opened->read_at(0, bytes));
  auto decoded = decode_archive_file({bytes.data(), count});
  if (!decoded)
    return error{decoded.reason().code, path + ": " + decoded.reason().detail};
  return decoded;
}

result<archive_catalog> archive_catalog::open(disk& storage,
                                              const std::string& root,
                                              std::string cluster,
                                              archive_warning warn) {
  const auto clusters = TRY(archived_clusters(storage, root));
  if (clusters.empty())
    return error{errc::bad_request,
                 root + " is not an archive: it has no cluster's directory"};
  if (cluster.empty() && clusters.size() == 1)
    cluster = clusters.front();
  if (std::count(clusters.begin(), clusters.end(), cluster) == 0)
    return error{
      errc::bad_request,
      fmt::format("--cluster must name one of the clusters in {}: {}", root,
                  fmt::join(clusters, ", "))};
  archive_catalog out;
  out.storage = &storage;
  out.root = root;
  out.cluster = std::move(cluster);
  out.warn = std::move(warn);
  auto names = TRY(storage.list(root + "/" + out.cluster));
  if (std::erase(names, "base") != 0)
    TRY(catalog_bases(out));
  if (std::erase(names, "log") != 0 && !out.bases.empty())
    TRY(catalog_log_files(out));
  out.unknown_files += names.size();
  names = TRY(storage.list(root));
  for (const auto& name : names)
    if (name != lost_and_found && !domain::parse_uuid(name))
      ++out.unknown_files;
  if (out.unknown_files != 0)
    out.warn(
      fmt::format("unknown files ignored in {}: {}", root, out.unknown_files));
  return out;
}

std::string archive_catalog::path_of(uint32_t group,
                                     const archive_file_name& name) const {
  return archive_log_directory(root, cluster, group) + "/" + name.text();
}

result<archive_file>
archive_catalog::read(uint32_t group, const archive_file_name& name) const {
  const auto path = path_of(group, name);
  auto contents = TRY(read_archive_file(*storage, path));
  if (contents.cluster != cluster || contents.group != group ||
      contents.commits.size() != groups() ||
      contents.previous.index + 1 != name.first ||
      contents.last().index != name.last)
    return error{
      errc::damaged,
      fmt::format("{}: misplaced: it has entries {} to {} of group {} of "
                  "cluster {}",
                  path, contents.previous.index + 1, contents.last().index,
                  contents.group, contents.cluster)};
  return contents;
}

uint64_t archive_catalog::last_index(uint32_t group) const {
  uint64_t last = 0;
  for (const auto& base : bases)
    last = std::max(last, base.manifest.groups[group].index);
  for (const auto& name : files[group])
    last = std::max(last, name.last);
  return last;
}

std::vector<restorable_range> archive_catalog::ranges(uint32_t group) const {
  std::vector<uint64_t> starts;
  for (const auto& base : bases)
    starts.push_back(base.manifest.groups[group].index);
  std::sort(starts.begin(), starts.end());
  std::vector<restorable_range> out;
  auto name = files[group].begin();
  for (const auto start : starts) {
    if (out.empty() || start > out.back().last)
      out.push_back({start, start});
    auto& last = out.back().last;
    for (; name != files[group].end() && name->first <= last + 1; ++name)
      last = std::max(last, name->last);
  }
  return out;
}

std::optional<int64_t> archive_catalog::stamp_of(uint32_t group,
                                                 uint64_t index) const {
  for (const auto& name : files[group])
    if (name.first - 1 <= index && index <= name.last)
      if (const auto contents = read(group, name))
        return index < name.first
                 ? contents->previous.stamp
                 : contents->entries[index - name.first].position.stamp;
  return std::nullopt;
}

result<std::optional<archive_file>>
archive_catalog::file_reaching(uint32_t group, int64_t stamp) const {
  auto names = files[group];
  std::stable_sort(names.begin(), names.end(),
                   [](auto& a, auto& b) { return a.last < b.last; });
  std::optional<archive_file> found;
  std::optional<error> too_new;
  while (!names.empty()) {
    const auto middle = names.begin() + std::ssize(names) / 2;
    auto contents = read(group, *middle);
    if (!contents) { // a replay that needs this file reports it
      if (contents.reason().code == errc::format_newer)
        too_new = contents.reason();
      names.erase(middle);
    } else if (contents->last().stamp < stamp) {
      names.erase(names.begin(), middle + 1);
    } else {
      found = std::move(*contents);
      names.erase(middle, names.end());
    }
  }
  if (!found && too_new)
    return *too_new;
  return found;
}

std::string archive_catalog::describe_ranges() const {
  std::vector<std::string> parts;
  for (uint32_t group = 0; group < groups(); ++group) {
    const auto describe = [&](uint64_t index) {
      const auto stamp = stamp_of(group, index).value_or(0);
      return fmt::format("{}:{}{}", group, index,
                         stamp == 0 ? "" : " (" + domain::to_iso(stamp) + ")");
    };
    for (const auto& range : ranges(group))
      parts.push_back(describe(range.first) + " to " + describe(range.last));
  }
  return fmt::format("restorable entries: {}", fmt::join(parts, ", "));
}

} // namespace queen::persistence
