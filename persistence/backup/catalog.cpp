#include "persistence/backup/catalog.hpp"

#include "persistence/sha256.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <set>

namespace queen::persistence {

namespace {

constexpr size_t checksum_chunk_bytes = 1 << 20;
// Enough for 300,000 files.
constexpr uint64_t manifest_bytes_max = 64 << 20;

bool has_entry(const std::vector<std::string>& entries, std::string_view name) {
  return std::ranges::contains(entries, name);
}

/// Every entry of the backup and of its group directories.
result<std::vector<std::string>>
list_recursively(disk& storage, const std::string& backup, size_t groups) {
  auto entries = TRY(storage.list(backup));
  std::erase(entries, lost_and_found);
  for (size_t number = 0; number < groups; ++number) {
    const auto group = backup_directory(number);
    if (!has_entry(entries, group))
      continue;
    const auto files = TRY(storage.list(fmt::format("{}/{}", backup, group)));
    for (const auto& name : files)
      entries.push_back(fmt::format("{}/{}", group, name));
  }
  return entries;
}

result<void> verify_file(disk& storage, const std::string& path,
                         const backup_manifest::file& expected,
                         verification depth) {
  const auto opened = TRY(storage.open(path));
  const auto size = TRY(opened->size());
  if (size != expected.bytes)
    return error{
      errc::damaged,
      fmt::format("{} is corrupt: it has {} bytes, but the manifest lists {}",
                  path, size, expected.bytes)};
  if (depth == verification::sizes)
    return {};
  sha256 sum;
  std::string chunk;
  for (uint64_t position = 0; position < size; position += chunk.size()) {
    chunk.resize(std::min<uint64_t>(checksum_chunk_bytes, size - position));
    const auto count = TRY(opened->read_at(position, chunk));
    if (count != chunk.size())
      return error{errc::io_failed, path + " shrank while it was being read"};
    sum.add(chunk);
  }
  if (sum.take() != expected.sha256)
    return error{errc::damaged,
                 path + " is corrupt: its SHA-256 does not match the manifest"};
  return {};
}

result<void> verify_files(disk& storage, const std::string& backup,
                          const backup_manifest& manifest, verification depth) {
  const auto entries =
    TRY(list_recursively(storage, backup, manifest.groups.size()));
  if (const auto listed = check_entries(manifest, entries); !listed)
    return error{listed.reason().code,
                 "the backup " + backup +
                   " does not match its manifest: " + listed.reason().detail};
  return verify_listed_files(storage, backup, manifest, depth);
}

/// Empty unless `backup` is marked as incomplete, and has no manifest.
std::optional<backup_owner> owner_of_incomplete(disk& storage,
                                                const std::string& backup) {
  const auto entries = storage.list(backup);
  if (!entries || has_entry(*entries, backup_manifest::file_name))
    return std::nullopt;
  const auto text =
    read_file(storage, backup, backup_manifest::incomplete_name);
  if (!text || !*text)
    return std::nullopt;
  const auto mark = decode_incomplete_manifest(**text);
  if (!mark)
    return std::nullopt;
  return backup_owner{mark->cluster, mark->node};
}

result<void> remove_if_empty(disk& storage, const std::string& directory) {
  const auto entries = TRY(storage.list(directory));
  if (!entries.empty())
    return storage.sync_directory(directory);
  return storage.remove_directory(directory);
}

/// Whether RocksDB gives this name to a file of a checkpoint.
bool is_checkpoint_file(std::string name) {
  if (name == "CURRENT" || name == "IDENTITY" || name == "LOCK" ||
      name == "LOG")
    return true;
  if (std::erase_if(name, [](char c) { return c >= '0' && c <= '9'; }) < 6)
    return false;
  return name == ".sst" || name == ".blob" || name == ".log" ||
         name == "MANIFEST-" || name == "OPTIONS-";
}

/// Versions before 0.11.0 record the files only when the backup is complete.
result<void> clear_group(disk& storage, const std::string& directory,
                         const backup_manifest& mark, size_t number) {
  std::set<std::string> recorded;
  if (number < mark.groups.size())
    for (const auto& listed : mark.groups[number].files)
      recorded.insert(listed.name);
  const auto entries = TRY(storage.list(directory));
  for (const auto& name : entries)
    if (recorded.empty() ? is_checkpoint_file(name) : recorded.contains(name))
      TRY(storage.remove(fmt::format("{}/{}", directory, name)));
  return remove_if_empty(storage, directory);
}

std::optional<size_t> backup_group_named(const std::string& name) {
  size_t number = 0;
  std::from_chars(name.data() + (name.find('-') + 1), name.data() + name.size(),
                  number);
  if (name != backup_directory(number))
    return std::nullopt;
  return number;
}

} // namespace

result<void> begin_backup(disk& storage, const std::string& backup,
                          const backup_manifest& manifest) {
  // The shipping of an archive skips files with this suffix.
  return replace_file(storage, backup, backup_manifest::incomplete_name,
                      encode(manifest), ".tmp");
}

result<void> complete_backup(disk& storage, const std::string& backup,
                             const backup_manifest& manifest) {
  TRY(replace_file(storage, backup, backup_manifest::incomplete_name,
                   encode(manifest)));
  TRY(storage.rename(backup + "/" + backup_manifest::incomplete_name,
                     backup + "/" + backup_manifest::file_name));
  return storage.sync_directory(backup);
}

result<backup_manifest> read_manifest(disk& storage,
                                      const std::string& backup) {
  const auto path = backup + "/" + backup_manifest::file_name;
  if (const auto opened = storage.open(path)) { // or the read below reports it
    const auto size = TRY((*opened)->size());
    if (size > manifest_bytes_max)
      return error{errc::damaged, path + ": too large for a manifest"};
  }
  const auto content =
    TRY(read_file(storage, backup, backup_manifest::file_name));
  if (!content)
    return error{errc::recovery_needed,
                 backup + " has no MANIFEST.json: it is not a backup, or the "
                          "backup did not finish"};
  auto manifest = decode_manifest(*content);
  if (!manifest)
    return error{manifest.reason().code,
                 backup + "/" + manifest.reason().detail};
  return manifest;
}

result<void> verify_backup(disk& storage, const std::string& backup,
                           const backup_manifest& manifest) {
  return verify_files(storage, backup, manifest, verification::checksums);
}

result<void> verify_backup_sizes(disk& storage, const std::string& backup,
                                 const backup_manifest& manifest) {
  return verify_files(storage, backup, manifest, verification::sizes);
}

result<void> verify_listed_files(disk& storage, const std::string& backup,
                                 const backup_manifest& manifest,
                                 verification depth) {
  for (size_t number = 0; number < manifest.groups.size(); ++number)
    for (const auto& expected : manifest.groups[number].files)
      TRY(verify_file(storage,
                      fmt::format("{}/{}/{}", backup, backup_directory(number),
                                  expected.name),
                      expected, depth));
  return {};
}

result<size_t> count_unlisted_files(disk& storage, const std::string& backup,
                                    const backup_manifest& manifest) {
  const auto entries =
    TRY(list_recursively(storage, backup, manifest.groups.size()));
  size_t listed = 1; // the manifest
  for (const auto& group : manifest.groups)
    listed += 1 + group.files.size();
  return entries.size() - std::min(listed, entries.size());
}

uint64_t total_bytes(const backup_manifest& manifest) {
  uint64_t bytes = 0;
  for (const auto& group : manifest.groups)
    for (const auto& listed : group.files)
      bytes += listed.bytes;
  return bytes;
}

catalog_entry read_catalog_entry(disk& storage, const std::string& backup,
                                 std::string name) {
  catalog_entry entry{std::move(name), read_manifest(storage, backup)};
  if (entry.manifest)
    entry.owner = backup_owner{entry.manifest->cluster, entry.manifest->node};
  else
    entry.owner = owner_of_incomplete(storage, backup);
  return entry;
}

result<std::vector<catalog_entry>> list_backups(disk& storage,
                                                const std::string& directory) {
  const auto names = TRY(storage.list(directory));
  std::vector<catalog_entry> out;
  for (const auto& name : names) {
    const auto path = fmt::format("{}/{}", directory, name);
    // Plain files and the private directories of others cannot be listed.
    const auto entries = storage.list(path);
    if (entries && (has_entry(*entries, backup_manifest::file_name) ||
                    has_entry(*entries, backup_manifest::incomplete_name) ||
                    has_entry(*entries, backup_directory(0))))
      out.push_back(read_catalog_entry(storage, path, name));
  }
  return out;
}

result<void> clear_backup(disk& storage, const std::string& backup) {
  const auto prefix = backup + "/";
  const auto mark = prefix + backup_manifest::incomplete_name;
  const auto entries = TRY(storage.list(backup));
  if (has_entry(entries, backup_manifest::file_name)) {
    TRY(storage.rename(prefix + backup_manifest::file_name, mark));
    TRY(storage.sync_directory(backup));
  }
  const auto text =
    TRY(read_file(storage, backup, backup_manifest::incomplete_name));
  backup_manifest recorded; // a missing or torn mark records no files
  if (auto decoded = decode_incomplete_manifest(text.value_or("")))
    recorded = std::move(*decoded);
  for (const auto& name : entries)
    if (const auto number = backup_group_named(name))
      TRY(clear_group(storage, prefix + name, recorded, *number));
  TRY(storage.sync_directory(backup));
  const auto rest = TRY(storage.list(backup));
  for (const auto& name : rest)
    if (name.starts_with(backup_manifest::incomplete_name))
      TRY(storage.remove(prefix + name));
  return {};
}

result<void> remove_backup(disk& storage, const std::string& backup) {
  TRY(clear_backup(storage, backup));
  return remove_if_empty(storage, backup);
}

} // namespace queen::persistence
