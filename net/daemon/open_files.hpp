// Divides the process's limit of open files. A client that gets none is
// rejected, but a store or the log that gets none stops the node.

#pragma once

#include <cstdint>

namespace queen::net {

struct open_file_shares {
  uint64_t connections = 0;
  int per_store = 0;
  uint64_t limit_needed = 0; // for busy stores beside all connections
};

open_file_shares share_open_files(uint64_t limit, uint64_t raft_groups);

/// Raises the soft limit, usually 1,024, to the hard limit and returns it.
uint64_t raise_open_file_limit();

} // namespace queen::net
