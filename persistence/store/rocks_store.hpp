// The state store on RocksDB: one instance a raft group, one column family, no
// write-ahead log. Its files live in a directory of their own:
//
//   CURRENT        names the manifest that holds
//   MANIFEST-n     which table files make up the store
//   n.sst          sorted tables, each with a checksum over the whole file
//   LOG            RocksDB's own notes, warnings only
//
// A copy that takes the store's place lives in a directory of its own, too:
// NAME.1 after the first time, NAME.2 after the second. Moving it there is one
// rename, so the highest number is always a whole store; the others are what
// its readers still hold, or what a crash left of that.

#pragma once

#include "persistence/store/shared_resources.hpp"
#include "persistence/store/store.hpp"

namespace queen::persistence {

/// What can make up for writes that a store has lost.
enum class store_recovery : uint8_t {
  none,
  /// The caller replays the Raft log, and then calls `confirm_recovery`. Until
  /// then, a torn write and replaced stores stay on the disk.
  from_log
};

/// Opens the store in `directory`, creating both when they do not exist.
/// Closing it (the destructor) flushes what was written, if that fits.
/// Otherwise `flush` and `checkpoint` return storage_full, and change nothing.
/// Errors: damaged when a file of the store is missing or fails its checksum;
/// recovery_needed when the directory holds something else than a store;
/// io_failed when the file system refuses. All name the directory and, where
/// RocksDB knows it, the file.
result<std::unique_ptr<store>>
open_rocks_store(const std::string& directory, const shared_resources& shared,
                 store_recovery recovery = store_recovery::none);

} // namespace queen::persistence
