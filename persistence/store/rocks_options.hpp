// How RocksDB is set up for a raft group's state store, with the reasons.

#pragma once

#include "persistence/store/shared_resources.hpp"

#include <rocksdb/options.h>

namespace queen::persistence {

/// Merging level 0 rewrites most of the next level, so it happens rarely. In
/// return, a read probes more files.
constexpr int level0_files_merged = 16;
/// All stores of a node share them.
constexpr int compaction_threads = 2;

rocksdb::Options rocks_options(const shared_resources& shared);

} // namespace queen::persistence
