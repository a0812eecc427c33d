// Tells the files of a store from those of other programs. A data directory may
// predate Queen, so a directory's name does not show who created it.

#pragma once

#include "config/error.hpp"

#include <string>

namespace queen::persistence {

/// Whether something exists at `path` that is neither a store, the remains of
/// one, nor an empty directory.
bool is_foreign_path(const std::string& path);

/// Removes the store's own files, and the directory if it is then empty. A
/// foreign path stays as it is. Errors: io_failed.
result<void> remove_store_files(const std::string& directory);

} // namespace queen::persistence
