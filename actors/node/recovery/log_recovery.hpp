// The part of a boot that opens the log, lays it over the stores and decides
// with what state and members each Raft group starts. On the booting thread.

#pragma once

#include "actors/node/node.hpp"

namespace queen::actors {

struct opened_store {
  persistence::store& store;
  applier_state& state;
};

struct recovered_log {
  std::unique_ptr<persistence::log> log;
  std::vector<raft::restored> groups;
};

/// `format` has been loaded. Errors: io_failed, damaged, format_newer, and
/// recovery_needed if starting with these settings could give up data.
result<recovered_log> recover_log(const node_settings& settings,
                                  const node_parts& parts,
                                  persistence::directory_format& format,
                                  std::vector<opened_store> stores);

} // namespace queen::actors
