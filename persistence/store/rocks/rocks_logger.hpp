// Writes RocksDB's warnings to a store's LOG file, dropping lines when the disk
// is full. RocksDB's own logger aborts on the next line after a failed write if
// assertions are enabled, as in Debian's build. Lines have no timestamp,
// because this layer reads no clock.

#pragma once

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <memory>

namespace queen::persistence {

std::shared_ptr<rocksdb::Logger>
rocks_logger(std::unique_ptr<rocksdb::FSWritableFile> file);

} // namespace queen::persistence
