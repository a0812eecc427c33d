// Whether a directory of this machine is a safe place for a backup.

#pragma once

#include "config/error.hpp"

#include <string>

namespace queen::persistence {

/// Checks that `target` is outside the data directory `data` and is not a file.
/// Blocks. Errors: bad_request, backup_exists.
result<void> check_backup_directory(const std::string& target,
                                    const std::string& data);

/// Whether `path` is `directory` or lies in it. Neither needs to exist. Blocks.
bool is_inside(const std::string& path, const std::string& directory);

enum class file_system_kind { durable, memory, overlay };

/// Why a backup at this canonical path may vanish; empty if it is safe.
std::string location_warning(const std::string& path, file_system_kind kind);
/// The same for any path of this machine, which need not exist yet. Blocks.
std::string location_warning(const std::string& path);

} // namespace queen::persistence
