// Commands that seek, subscribe and pause consumer groups.

#pragma once

#include "actors/domain/ids.hpp"

#include <optional>
#include <string>

namespace queen::domain {

enum class group_target : uint8_t {
  end,    // after the newest message
  time,   // to the first message at or after a time
  nowhere // remove the cursor
};
/// Moves a group's cursors, in one partition or in all, and ends their leases.
struct move_group {
  static constexpr bool changes_group = true;
  uuid tenant;
  std::string group;
  std::optional<std::string> queue; // absent: all; only to nowhere
  std::optional<std::string> partition;
  group_target to = group_target::end;
  time_us at = 0;
  /// With `nowhere`: the group restarts where its subscription begins.
  bool keeps_subscription = false;
  /// In place of a time, in one partition.
  std::optional<offset_t> offset;
  /// Moves nothing; reports how many messages would be redelivered or skipped.
  bool dry_run = false;
  std::string principal;
};
template <class Codec>
void describe(Codec& field, move_group& x) {
  field(x.tenant);
  field(x.group);
  field(x.queue);
  field(x.partition);
  field.choice(x.to, group_target::nowhere);
  field(x.at);
  field(x.keeps_subscription);
  field.since(3, x.offset);
  field.since(3, x.dry_run);
  field.since(5, x.principal);
}

/// Why the range of a seek lacks messages. A field is 0 unless it concerns the
/// range.
struct seek_gaps {
  /// The latest push time of a message that was removed in each way.
  time_us deleted_until = 0, cancelled_until = 0;
  time_us recorded_since = 0; // earlier removals are unknown
  offset_t first_offset = 0;  // that the partition can still deliver

  bool operator==(const seek_gaps&) const = default;
};
template <class Codec>
void describe(Codec& field, seek_gaps& x) {
  field(x.deleted_until);
  field(x.cancelled_until);
  field(x.recorded_since);
  field(x.first_offset);
}

/// The result of a seek's dry run.
struct seek_preview_reply {
  uint64_t partitions = 0;
  uint64_t redelivered = 0, skipped = 0;        // messages
  std::optional<seek_gaps> gaps = std::nullopt; // absent: unknown
};
template <class Codec>
void describe(Codec& field, seek_preview_reply& x) {
  field(x.partitions);
  field(x.redelivered);
  field(x.skipped);
  field.since(10, x.gaps);
}

/// Sets where the group starts in partitions that it has not read yet.
struct subscribe_group {
  static constexpr bool changes_group = true;
  uuid tenant;
  std::string group;
  time_us from = 0;
  /// If set, replaces the group's filter on this queue instead.
  std::optional<std::string> queue;
  std::string where;
  std::string principal;
};
template <class Codec>
void describe(Codec& field, subscribe_group& x) {
  field(x.tenant);
  field(x.group);
  field(x.from);
  field.since(3, x.queue);
  field.since(3, x.where);
  field.since(5, x.principal);
}

/// Pauses or resumes delivery of the queue to the group.
struct pause_group {
  static constexpr bool changes_group = true;
  uuid tenant;
  std::string group, queue;
  bool paused = false;
  std::string principal;
};
template <class Codec>
void describe(Codec& field, pause_group& x) {
  field(x.tenant);
  field(x.group);
  field(x.queue);
  field(x.paused);
  field.since(5, x.principal);
}

} // namespace queen::domain
