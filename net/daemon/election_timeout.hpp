// A leader's lease relies on its followers not voting for an election timeout,
// even across a restart. The data directory therefore records the timeout, and
// a node that returns with a shorter one first waits for the previous one.

#pragma once

#include "persistence/disk/disk.hpp"

#include <chrono>
#include <functional>
#include <string_view>

namespace queen::net {

using lease_wait =
  std::function<void(std::chrono::milliseconds, std::string_view reason)>;

/// Calls `wait` with the recorded timeout if that is longer, and then records
/// `timeout`. Call with the directory locked, before connecting to any peer.
/// Without a record, a node has used the default, unless it is new.
result<void> adopt_election_timeout(persistence::disk& disk,
                                    const std::string& directory,
                                    std::chrono::milliseconds timeout,
                                    bool is_new_node, const lease_wait& wait);

} // namespace queen::net
