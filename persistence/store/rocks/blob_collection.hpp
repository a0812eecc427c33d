// Chooses the blob files that a compaction rewrites. RocksDB rewrites a fixed
// share of the oldest files, garbage or not, so each compaction would cost in
// proportion to the backlog. Here the share depends on the garbage.

#pragma once

#include <rocksdb/db.h>

#include <span>
#include <vector>

namespace queen::persistence {

struct blob_file {
  uint64_t live_bytes = 0, garbage_bytes = 0;
};

/// Oldest first.
std::vector<blob_file> blob_files_of(rocksdb::DB& db);
/// The RocksDB option that selects the oldest `count` of `total` files.
double age_cutoff(size_t count, size_t total);

/// How many of the oldest files are worth rewriting.
size_t files_to_collect(std::span<const blob_file> oldest_first);
/// How many of the oldest files can be copied into `free_bytes`.
size_t files_that_fit(std::span<const blob_file> oldest_first,
                      uint64_t free_bytes);

enum class copying : uint8_t { concurrent, alone };
/// What one compaction may copy. All stores of a node count on the same free
/// space, and if that is too small to share, they must take turns.
uint64_t copy_allowance(uint64_t free_bytes, copying mode);
/// How many are worth it and fit on the database's disk. A compaction that does
/// not fit fills the disk at every retry, and other writes then fail.
size_t files_to_rewrite(rocksdb::DB& db,
                        std::span<const blob_file> oldest_first, copying mode);

/// Makes automatic compactions rewrite that many. Not for RocksDB's threads.
void set_age_cutoff(rocksdb::DB& db);

/// Whether files are worth rewriting, but the free space is too small to share.
bool must_copy_alone(rocksdb::DB& db);

} // namespace queen::persistence
