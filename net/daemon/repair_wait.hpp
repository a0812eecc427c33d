// Keeps a node with corrupt data listening to its peers, with its files in
// place, until they have shown that they hold that data. Precedes the boot.

#pragma once

#include "actors/node/recovery/self_repair.hpp"
#include "net/peer/peer_connection.hpp"

namespace queen::net {

/// Returns true when the watch is proven, and false after SIGTERM or SIGINT.
/// Errors: bad_setting and io_failed, if the Raft port cannot be opened.
result<bool> wait_for_source(actors::source_watch& watch, peer_options options,
                             actors::environment& env);

} // namespace queen::net
