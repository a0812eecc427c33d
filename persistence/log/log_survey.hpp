// Reads whatever is intact in a log that may be corrupt, and changes nothing.

#pragma once

#include "persistence/log/segment.hpp"

namespace queen::persistence {

struct log_surveyor {
  /// The intact records, in the order in which they were appended.
  std::function<void(log_append)> on_record;
  /// Records are unreadable or missing here. A torn last write is no gap.
  std::function<void()> on_gap;
  /// The gap that was just reported is provably a single record.
  std::function<void()> on_single_record = [] {};
  /// The log does not end as a complete write leaves it.
  std::function<void()> on_torn_end = [] {};
};

/// Returns whether the log still has its first segment. A directory without
/// segments is a gap. Errors: io_failed, format_newer.
result<bool> survey_log(disk& storage, const std::string& directory,
                        const log_surveyor& surveyor);

} // namespace queen::persistence
