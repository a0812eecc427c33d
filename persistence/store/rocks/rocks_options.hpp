// How RocksDB is set up for a raft group's state store, with the reasons.

#pragma once

#include "persistence/store/rocks/level0_merge.hpp"
#include "persistence/store/shared_resources.hpp"

#include <rocksdb/options.h>

namespace queen::persistence {

/// All stores of a node share them.
constexpr int compaction_threads = 2;

rocksdb::Options rocks_options(const shared_resources& shared,
                               const level0_merge& merge = small_merge);

} // namespace queen::persistence
