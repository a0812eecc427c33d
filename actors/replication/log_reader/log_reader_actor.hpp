// Reads entries from the node's log for lagging members. It blocks on the disk,
// so it has its own thread, and neither a Raft group nor a sync waits for it.

#pragma once

#include "actors/runtime/local_message.hpp"
#include "persistence/log/entry_reader.hpp"
#include "raft/catch_up.hpp"

#include <caf/replies_to.hpp>
#include <caf/typed_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

namespace queen::actors {

struct log_entries_read {
  raft::log_read request;
  /// Errors: as entry_reader::read.
  result<raft::stored_entries> stored;
};

using log_read_listener = caf::typed_actor<caf::reacts_to<log_entries_read>>;

struct read_log_entries {
  uint32_t group = 0;
  raft::log_read request;
  log_read_listener listener;
};

using log_reader_actor = caf::typed_actor<caf::reacts_to<read_log_entries>>;

log_reader_actor::behavior_type log_reader(log_reader_actor::pointer self,
                                           persistence::entry_reader reader);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::log_entries_read)
QUEEN_MESSAGE(queen::actors::read_log_entries)
