// Creates a data directory from a backup. The result is either complete or
// unbootable. Runs before the node starts, and blocks.
// FORMAT initially declares zero Raft groups, which no version boots from, and
// is corrected once everything else is durable.

#pragma once

#include "actors/node/backup/restore_identity.hpp"
#include "actors/replication/snapshot/incoming_snapshot.hpp"
#include "actors/runtime/environment.hpp"
#include "persistence/backup/manifest.hpp"
#include "persistence/log/log.hpp"

namespace queen::actors {

struct restore_wiring {
  environment* env = nullptr;
  persistence::disk* source = nullptr; // holds the backup; read-only
  persistence::disk* target = nullptr;
  store_opener open_store; // opens stores on `target`
  persistence::log_options log;
  unsigned disk_full_percent = 100;
  uint64_t versions_above = 0; // the highest lock token that the operator knows
  /// Free bytes in a directory; null means unlimited.
  std::function<result<uint64_t>(const std::string&)> free_space;
  std::function<void(const std::string&)> notice = [](const std::string&) {};
  /// Called regularly during long work, which an error ends.
  std::function<result<void>()> check_interrupt = [] { return result<void>{}; };
};

/// `directory` must be absent or empty. It becomes a single-node cluster with a
/// new id. Returns the backup's manifest. Errors: damaged and format_newer for
/// the backup; storage_full; io_failed; bad_setting if the directory is in use.
result<persistence::backup_manifest> restore(const restore_wiring& wiring,
                                             const std::string& backup,
                                             const std::string& directory);

/// What a new data directory gets its contents from.
struct restore_plan {
  uint32_t groups = 1;
  format_level level = first_level; // raised to that of the stores
  uint64_t bytes = 0;               // that the stores need at least
  bool resumes_now = true; // false: its clock continues from the last entry
  lost_history lost;       // `prepare` may set it
  /// Runs once the directory cannot boot.
  std::function<result<void>()> prepare;
  std::function<result<void>(uint32_t group, persistence::store&)> fill;
};

/// `restore` for any source.
result<void> create_data_directory(const restore_wiring& wiring,
                                   const restore_plan& plan,
                                   const std::string& directory);

/// Replaces a store in `directory` with one group of a verified backup.
result<void> install_backup(const restore_wiring& wiring,
                            const std::string& backup,
                            const persistence::backup_manifest& manifest,
                            uint32_t group, const std::string& directory,
                            persistence::store& store);

} // namespace queen::actors
