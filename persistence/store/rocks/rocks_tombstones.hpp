// Records in each table file what it erases. RocksDB stores that with the file,
// so the space is returned even after a restart.

#pragma once

#include <rocksdb/table_properties.h>

#include <memory>

namespace queen::persistence {

/// Also marks a file for compaction if it erases a whole prefix, as the
/// deletion of a queue does.
std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> tombstone_recorder();

/// Whether `file` may erase keys whose first byte is `table`.
bool may_have_tombstones(const rocksdb::TableProperties& file, char table);

} // namespace queen::persistence
