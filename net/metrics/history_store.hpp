// The store of the metrics history. The history is neither replicated nor worth
// stopping a node for, so a corrupt store is replaced by an empty one.

#pragma once

#include "persistence/store/store.hpp"

namespace queen::net {

/// Resets the store if it is unreadable now, and whenever a later read or write
/// finds corruption; that one operation still fails. Errors: io_failed.
result<std::unique_ptr<persistence::store>>
open_history_store(const std::string& directory);

} // namespace queen::net
