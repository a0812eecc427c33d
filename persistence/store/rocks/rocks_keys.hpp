// Lists the keys of a RocksDB without reading its blob files. An iterator of
// RocksDB 7.8 loads the value of every row that it stops at.

#pragma once

#include "persistence/store/store.hpp"

#include <rocksdb/db.h>

namespace queen::persistence {

/// Stops after `limit` keys, or about `examined_max` rows and tombstones. Empty
/// if the listing cannot be proved complete: RocksDB reports a read error here
/// just like the end of the store.
std::optional<key_slice> list_rocks_keys(rocksdb::DB& db,
                                         std::string_view lower,
                                         std::string_view upper, size_t limit,
                                         size_t examined_max);

} // namespace queen::persistence
