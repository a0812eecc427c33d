// Makes RocksDB index its memtables with sorted_runs instead of a skip list,
// which searches for every row although write_behind has sorted them. Requires
// the bytewise comparator, and no concurrent memtable writes.

#pragma once

#include <rocksdb/memtablerep.h>

namespace queen::persistence {

std::shared_ptr<rocksdb::MemTableRepFactory> sorted_run_memtables();

} // namespace queen::persistence
