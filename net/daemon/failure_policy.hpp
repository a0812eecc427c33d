// What the process does when its storage fails: it stops, or restarts itself so
// that corrupt data is repaired. Nothing in memory is trusted after either. For
// any thread.

#pragma once

#include "config/error.hpp"

namespace queen::actors {
class self_repair;
}

namespace queen::net {

/// Logs the error and ends the process with status 1.
[[noreturn]] void stop_process(const error& reason);

[[noreturn]] void on_storage_failure(const error& reason,
                                     actors::self_repair& repair);

} // namespace queen::net
