// Puts the write buffer and the row caches in front of a Raft group's store.

#pragma once

#include "persistence/store/store.hpp"

namespace queen::actors {

/// For the sizes, see persistence::write_behind.
std::unique_ptr<persistence::store>
make_buffered_store(std::unique_ptr<persistence::store> below,
                    size_t buffer_bytes, size_t cache_bytes);

} // namespace queen::actors
