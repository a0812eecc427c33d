// Checks the table and blob files of a RocksDB against the checksums in its
// manifest. Unlike VerifyFileChecksums, this can be slowed down and cancelled.

#pragma once

#include "persistence/store/store.hpp"

#include <rocksdb/db.h>

namespace queen::persistence {

/// Errors: damaged, which names the file, and io_failed.
result<void> scrub_files(rocksdb::DB& db, const store::pacer& pace);

} // namespace queen::persistence
