// Copies a store's files to another directory in chunks, computing their
// SHA-256 on the way. Used by backup and restore.

#pragma once

#include "actors/replication/snapshot/incoming_snapshot.hpp"
#include "persistence/backup/manifest.hpp"
#include "persistence/sha256.hpp"

namespace queen::actors {

class store_copier {
public:
  using file = persistence::backup_manifest::file;

  struct location {
    persistence::disk& disk;
    std::string directory;
  };
  /// Fails once the target disk is `full_percent` full.
  store_copier(location from, location to, unsigned full_percent)
    : from_(std::move(from)), to_(std::move(to)), full_percent_(full_percent) {}

  /// The target directory must be absent or empty. Errors, here and in `step`:
  /// io_failed, storage_full.
  result<void> begin(const std::vector<snapshot_file>& files);
  /// Copies for a few milliseconds. Returns true once all files are durable.
  result<bool> step();

  /// The files copied so far, with their checksums.
  const std::vector<file>& copied() const { return copied_; }

private:
  result<void> copy_chunk(const snapshot_file& source);
  result<void> check_free_space() const;

  const location from_, to_;
  const unsigned full_percent_;
  std::vector<snapshot_file> files_;
  std::vector<file> copied_;
  std::unique_ptr<persistence::file> source_, target_;
  uint64_t position_ = 0; // in both open files
  std::string chunk_;
  persistence::sha256 sum_;
};

} // namespace queen::actors
