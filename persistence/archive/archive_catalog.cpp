#include "persistence/archive/archive_catalog.hpp"

#include "config/scalars.hpp"
#include "persistence/archive/spool_marker.hpp"
#include "persistence/archive/timelines.hpp"
#include "persistence/sha256.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace queen::persistence {

namespace {

// A larger file gets memory only after its checksum has matched.
constexpr uint64_t unchecked_bytes_max = 32 << 20;

result<bool> has_valid_checksum(file& contents, uint64_t size) {
  const auto covered = size - qlog_digest_bytes;
  sha256 digest;
  std::string chunk;
  for (uint64_t position = 0; position < covered; position += chunk.size()) {
    chunk.resize(std::min<uint64_t>(1 << 20, covered - position));
    const auto count = TRY(contents.read_at(position, chunk));
    digest.add({chunk.data(), count});
  }
  chunk.assign(qlog_digest_bytes, '\0');
  TRY(contents.read_at(covered, chunk));
  return chunk == digest.take();
}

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
      const bool has_all_files = bool{verify_listed_files(
        *out.storage, path, *manifest, verification::sizes)};
      if (has_all_files)
        out.unknown_files +=
          TRY(count_unlisted_files(*out.storage, path, *manifest));
      out.bases.push_back({path, std::move(*manifest), has_all_files});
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
  if (size > unchecked_bytes_max) {
    const bool is_intact = TRY(has_valid_checksum(*opened, size));
    if (!is_intact)
      return error{errc::damaged, path + ": the checksum does not match"};
  }
  std::string bytes(size, '\0');
  const auto count = TRY(opened->read_at(0, bytes));
  auto decoded = decode_archive_file({bytes.data(), count});
  if (!decoded)
    return error{decoded.reason().code, path + ": " + decoded.reason().detail};
  return decoded;
}

int64_t last_archived_stamp(disk& storage, const std::string& root,
                            const std::string& cluster) {
  const auto log = parent_of(archive_log_directory(root, cluster, 0));
  const auto groups = storage.list(log);
  if (!groups)
    return 0;
  int64_t stamp = 0;
  for (const auto& group : *groups)
    for (auto names = storage.list(fmt::format("{}/{}", log, group));
         names && !names->empty(); names->pop_back())
      if (const auto contents = read_archive_file(
            storage, fmt::format("{}/{}/{}", log, group, names->back()))) {
        stamp = std::max(stamp, contents->last().stamp);
        break;
      }
  return stamp;
}

static error cluster_not_named(disk& storage, const std::string& root,
                               const std::vector<std::string>& clusters) {
  auto text = fmt::format("--cluster must name one of the clusters in {}: {}",
                          root, fmt::join(clusters, ", "));
  for (const auto& cluster : clusters)
    if (const auto stamp = last_archived_stamp(storage, root, cluster))
      text += fmt::format(". {} ends at {}", cluster, domain::to_iso(stamp));
  return {errc::bad_request, text};
}

static error timeline_not_named(const std::vector<archive_catalog>& timelines) {
  std::string text = timelines.size() == 1
                       ? "the cluster has only one timeline"
                       : "the cluster has several timelines, because its data "
                         "was rolled back or lost its last entries";
  text += ". Choose the history that the application used last";
  for (const auto& timeline : timelines)
    text += fmt::format(". --cluster {} has the {}", timeline.name(),
                        timeline.describe_ranges());
  return {errc::bad_request, text};
}

static result<archive_catalog> catalog_cluster(disk& storage,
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
    return cluster_not_named(storage, root, clusters);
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
  std::erase_if(names, spool_marker::is_file_name);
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

result<std::vector<archive_catalog>>
archive_catalog::open_timelines(disk& storage, const std::string& root,
                                const std::string& selection,
                                archive_warning warn) {
  const auto slash = selection.find('/');
  const auto whole = TRY(catalog_cluster(
    storage, root, selection.substr(0, slash), std::move(warn)));
  auto timelines = split_timelines(whole);
  if (slash == std::string::npos)
    return timelines;
  for (const auto& timeline : timelines)
    if (timeline.name() == selection)
      return std::vector<archive_catalog>{timeline};
  return timeline_not_named(timelines);
}

// The latest stamp does not decide, because a wrong clock is one of the reasons
// to roll a volume back.
result<archive_catalog> archive_catalog::open(disk& storage,
                                              const std::string& root,
                                              const std::string& selection,
                                              archive_warning warn) {
  auto timelines =
    TRY(open_timelines(storage, root, selection, std::move(warn)));
  if (timelines.size() > 1)
    return timeline_not_named(timelines);
  return std::move(timelines.front());
}

result<archive_file>
archive_catalog::read_header(uint32_t group,
                             const archive_file_name& name) const {
  const auto opened = TRY(storage->open(path_of(group, name)));
  std::string start(512 + size_t{32} * groups(), '\0');
  const auto count = TRY(opened->read_at(0, start));
  return decode_archive_header({start.data(), count});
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
    if (base.has_all_files)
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

bool archive_catalog::has_outlived_log(const archive_base& base) const {
  // Without any log file, their shipping is more likely to be broken.
  if (std::ranges::all_of(files,
                          [](const auto& names) { return names.empty(); }))
    return false;
  return std::ranges::any_of(bases, [&](const archive_base& later) {
    bool lacks_log = false;
    for (uint32_t group = 0; group < groups(); ++group) {
      const auto index = base.manifest.groups[group].index;
      const auto later_index = later.manifest.groups[group].index;
      if (later_index < index)
        return false;
      lacks_log |=
        later_index > index &&
        (files[group].empty() || files[group].front().first > index + 1);
    }
    return lacks_log && later.has_all_files;
  });
}

std::optional<archive_position>
archive_catalog::position_of(uint32_t group, uint64_t index) const {
  for (const auto& name : files[group])
    if (name.first - 1 <= index && index <= name.last)
      if (const auto contents = read(group, name))
        return index < name.first
                 ? contents->previous
                 : contents->entries[index - name.first].position;
  return std::nullopt;
}

std::optional<int64_t> archive_catalog::stamp_of(uint32_t group,
                                                 uint64_t index) const {
  const auto position = position_of(group, index);
  return position ? std::optional{position->stamp} : std::nullopt;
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
  if (parts.empty())
    parts.emplace_back("none");
  return fmt::format("restorable entries: {}", fmt::join(parts, ", "));
}

} // namespace queen::persistence
