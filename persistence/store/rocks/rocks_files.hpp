// The file system that RocksDB uses. It creates files that only their owner can
// access, like everything else in the data directory, and lets a flush wait for
// disk space.

#pragma once

#include <rocksdb/env.h>

namespace queen::persistence {

/// Shared by all stores, and never destroyed.
rocksdb::Env* rocks_files();

} // namespace queen::persistence
