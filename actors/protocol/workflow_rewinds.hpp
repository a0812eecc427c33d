// A seek or a deletion of a workflow's consumer group can deliver handled
// messages again. A worker forgets after 14 days which messages it has handled,
// so for an older message it needs to know whether such a rewind has happened.
// The entry that rewinds the group therefore writes a mark. A queue has one
// mark, which is stored like an audit event and deleted with the queue.

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/domain/resources/consumer_groups.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors::workflow_rewinds {

/// Reserved: clients cannot use this namespace.
inline constexpr std::string_view mark_namespace = "!rewinds";
/// Below this level, a leader of an earlier version may have written no mark.
inline constexpr format_level complete_level = 10;
/// The meta row with the time at which the Raft group reached that level.
inline constexpr const char* complete_since_row = "rewinds_since";

/// The mark for an entry that moves cursors in `queue`. Returns nothing unless
/// the command can rewind the consumer group of a workflow.
std::optional<domain::put_kv> mark(const domain::move_group& command,
                                   const std::string& queue,
                                   domain::time_us now);

std::string mark_key(const domain::uuid& tenant, const std::string& queue);

/// A worker reads the mark as the key `rewinds` of `wf.<name>.probe`. Returns
/// nothing for any other key.
std::optional<domain::kv_row> read_as_key(const persistence::store& store,
                                          const domain::uuid& tenant,
                                          std::string_view ns,
                                          std::string_view key);

} // namespace queen::actors::workflow_rewinds
