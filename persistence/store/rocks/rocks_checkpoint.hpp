// Copies an open database that has no write-ahead log, with hard links.

#pragma once

#include <rocksdb/db.h>

#include <string>

namespace queen::persistence {

/// The copy has the state of the last flush. Waits for no other thread's
/// cleanup of obsolete files. InvalidArgument if `directory` exists.
rocksdb::Status create_rocks_checkpoint(rocksdb::DB& db,
                                        const std::string& directory);

} // namespace queen::persistence
