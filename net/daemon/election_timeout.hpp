// A leader's lease relies on its followers not voting for an election timeout,
// even across a restart. The data directory therefore records the timeout, and
// a node that returns with a shorter one first waits for the previous one.

#pragma once

#include "persistence/disk/disk.hpp"

#include <chrono>
#include <functional>

namespace queen::net {

/// Calls `wait` with the recorded timeout if that is longer, and then records
/// `timeout`. Call with the directory locked, before connecting to any peer.
result<void> adopt_election_timeout(
  persistence::disk& disk, const std::string& directory,
  std::chrono::milliseconds timeout,
  const std::function<void(std::chrono::milliseconds)>& wait);

} // namespace queen::net
