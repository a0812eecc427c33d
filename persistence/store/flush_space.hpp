// The check that precedes every flush. A flush that runs out of space leaves
// none for the log, while one that waits loses nothing: the log keeps its
// entries.

#pragma once

#include "persistence/disk/disk.hpp"

#include <functional>

namespace queen::persistence {

class store;

/// The free bytes that a flush lacks; 0 if it fits. `predict` is expensive, and
/// is called only if the rows' size in memory does not fit. If the disk cannot
/// be measured, the flush shows whether it works.
uint64_t bytes_missing_to_flush(uint64_t unflushed_bytes,
                                const std::function<uint64_t()>& predict,
                                const result<disk_space>& space);
uint64_t bytes_missing_to_flush(const store& rows,
                                const result<disk_space>& space);

/// A storage_full error that says how much is missing.
error no_space_to_flush(const std::string& directory, uint64_t missing_bytes);
/// The same for a flush whose space was taken after the check.
error flush_suspended(const std::string& directory);

} // namespace queen::persistence
