// Prints what the entries of an archive changed, as JSON lines, by replaying
// them into scratch stores. The Raft groups are merged by stamp.

#pragma once

#include "actors/node/archive/archive_replay.hpp"

namespace queen::actors {

struct history_query {
  /// At most one of these two. Without either, it starts at the oldest base.
  std::optional<domain::time_us> from;
  std::vector<entry_id> after;
  std::optional<domain::time_us> until;
  std::string entity; // empty: all
  std::optional<domain::uuid> tenant;
  bool has_values = true;
  persistence::payload_key_ptr key;
};

using history_sink = std::function<result<void>(const std::string& line)>;

/// After an error, the end line is missing. Errors: those of `print`, of
/// `archive_replay::seek` and of `format_line`.
result<void> export_history(replay_source source, const history_query& query,
                            const history_sink& print);

} // namespace queen::actors
