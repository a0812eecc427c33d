// Checks the records of RocksDB's MANIFEST. RocksDB takes a record with a
// corrupt length or type for the end of the file: it opens an older state of
// the store without an error, and deletes the newer tables. It also never
// rereads the file while the store is open, but copies it into checkpoints.

#pragma once

#include "config/error.hpp"

#include <string>

namespace queen::persistence {

/// The store in `directory` may be open. A torn last record is accepted, and a
/// missing CURRENT or MANIFEST is left for RocksDB to report. Errors: damaged,
/// io_failed.
result<void> check_rocks_manifest(const std::string& directory);

} // namespace queen::persistence
