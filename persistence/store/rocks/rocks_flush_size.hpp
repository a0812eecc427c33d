// Predicts the size of a flush by writing the unflushed rows to a table in
// memory.

#pragma once

#include <rocksdb/db.h>

#include <optional>

namespace queen::persistence {

/// Includes a margin. None if RocksDB reports an error.
std::optional<uint64_t> predict_flush_bytes(rocksdb::DB& db);

} // namespace queen::persistence
