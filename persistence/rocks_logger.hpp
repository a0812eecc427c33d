// The file LOG of a store, where RocksDB writes its warnings. Lines that find
// no room on the disk are lost. RocksDB's own logger ends the process with the
// line after such a one, wherever its assertions are on, as in Debian's build.
// Lines have no time: nothing here reads a clock.

#pragma once

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <memory>

namespace queen::persistence {

std::shared_ptr<rocksdb::Logger>
rocks_logger(std::unique_ptr<rocksdb::FSWritableFile> file);

} // namespace queen::persistence
