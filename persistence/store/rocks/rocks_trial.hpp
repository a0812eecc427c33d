// Opens a store at the state before the torn end of its MANIFEST, without
// changing any of its files. RocksDB deletes the tables that the MANIFEST does
// not name, and until the Raft log is known to cover them they may be the only
// copy. So the trial runs in a directory of its own, NAME.trial, with a shorter
// copy of the MANIFEST and symbolic links to the data files.

#pragma once

#include "persistence/store/rocks/rocks_database.hpp"
#include "persistence/store/rocks/rocks_manifest.hpp"

namespace queen::persistence {

/// The database removes its directory when it closes. Errors: damaged if the
/// earlier state lacks a file; io_failed.
result<std::shared_ptr<rocks_database>>
open_trial(const std::string& directory, const manifest_tail& tail,
           const shared_resources& shared);

/// Removes what a process left that was killed during a trial.
result<void> remove_trial(const std::string& directory);

} // namespace queen::persistence
