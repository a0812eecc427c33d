// Detects a failed block read that a RocksDB iterator does not report. Before
// version 8.7, an iterator that cannot read the first block of the next table
// of a level (or the last block of the previous one) skips the rest of that
// level, and its status stays OK. It then ends early, or shows erased rows.
//
// RocksDB does count such reads: every block that misses the cache is added to
// it once it has been read and has passed its checksum. So a miss without an
// addition is a failed read. The counting costs no I/O.

#pragma once

#include <rocksdb/statistics.h>

#include <memory>

namespace queen::persistence {

/// The counters for the options of a database. Null if this version of RocksDB
/// reports every failed read itself.
std::shared_ptr<rocksdb::Statistics> rocks_read_counters();

/// Watches the calling thread's reads from its construction on. They must use
/// ReadOptions that fill the block cache and allow I/O, as the defaults do.
class rocks_read_check {
public:
  rocks_read_check() : before_(unfinished_reads()) {}

  bool failed() const { return unfinished_reads() > before_; }

private:
  static int64_t unfinished_reads();

  const int64_t before_;
};

} // namespace queen::persistence
