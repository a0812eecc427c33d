// Starts, completes, lists, verifies and removes backups on disk. All functions
// block.

#pragma once

#include "persistence/backup/manifest.hpp"
#include "persistence/disk/disk.hpp"

namespace queen::persistence {

/// The directory that ext4 creates at the root of a volume. It may sit beside
/// a backup's files.
inline constexpr std::string_view lost_and_found = "lost+found";

/// Marks an empty directory as an incomplete backup of the manifest's owner.
/// Call it again with the files before they are copied, for `clear_backup`.
/// Errors: io_failed.
result<void> begin_backup(disk& storage, const std::string& backup,
                          const backup_manifest& manifest);
/// Replaces that mark with the manifest, in one step. Errors: io_failed.
result<void> complete_backup(disk& storage, const std::string& backup,
                             const backup_manifest& manifest);

/// Errors: recovery_needed if `backup` has no manifest; damaged, format_newer,
/// io_failed.
result<backup_manifest> read_manifest(disk& storage, const std::string& backup);

/// Checks that `backup` has exactly the manifest's files, with their checksums.
/// Errors, naming the file: damaged; recovery_needed if one was added;
/// io_failed.
result<void> verify_backup(disk& storage, const std::string& backup,
                           const backup_manifest& manifest);

/// The same, but compares only the names and sizes.
result<void> verify_backup_sizes(disk& storage, const std::string& backup,
                                 const backup_manifest& manifest);

enum class verification : uint8_t { sizes, checksums };
/// Checks only the files that the manifest lists, and ignores any others.
/// Errors, naming the file: damaged, io_failed.
result<void> verify_listed_files(disk& storage, const std::string& backup,
                                 const backup_manifest& manifest,
                                 verification depth);
/// The number of those others, if no listed file is missing. Errors: io_failed.
result<size_t> count_unlisted_files(disk& storage, const std::string& backup,
                                    const backup_manifest& manifest);

/// The size of the files that the manifest lists.
uint64_t total_bytes(const backup_manifest& manifest);

struct backup_owner {
  std::string cluster; // empty if the backup does not name one
  uint64_t node = 0;
};

struct catalog_entry {
  std::string name;
  /// The reason if the backup is incomplete or unreadable.
  result<backup_manifest> manifest;
  /// Empty if unknown. If it is known and there is no manifest, the backup is
  /// certainly incomplete.
  std::optional<backup_owner> owner = std::nullopt;
};

catalog_entry read_catalog_entry(disk& storage, const std::string& backup,
                                 std::string name);

/// The subdirectories of `directory` that hold a backup or the start of one,
/// by name. Reads only their manifests. Errors: io_failed.
result<std::vector<catalog_entry>> list_backups(disk& storage,
                                                const std::string& directory);

/// Removes the files that a backup writes, and nothing else. If this is
/// interrupted, the rest is an incomplete backup that still names its owner.
/// Needs no free space. Errors: io_failed.
result<void> clear_backup(disk& storage, const std::string& backup);
/// The same, and then the directory if it is empty.
result<void> remove_backup(disk& storage, const std::string& backup);

} // namespace queen::persistence
