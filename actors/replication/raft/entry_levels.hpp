// Chooses the format level of a Raft group's entries. The first byte of a
// command entry is its level. The first entry of a higher level upgrades the
// group, at the same log position on every node.

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/protocol/format_agreement.hpp"
#include "actors/protocol/group_status.hpp"
#include "actors/replication/raft/clock_offset_meter.hpp"
#include "actors/runtime/environment.hpp"
#include "raft/messages.hpp"

namespace queen::actors {

/// Raft's own entries, and entries from before levels existed, have the first
/// level.
format_level level_of(const raft::entry& entry);
format_level highest_level(const std::vector<raft::entry>& entries);
/// Errors: format_newer if the message has entries that this version cannot
/// read. None of them may be written to the log.
result<void> check_levels(const raft::message& message);

class entry_levels {
public:
  /// `formats` is null on a standalone node.
  entry_levels(uint32_t group, std::shared_ptr<group_status> status,
               std::shared_ptr<format_agreement> formats)
    : group_(group), status_(std::move(status)), formats_(std::move(formats)) {}

  /// Encodes a proposal at the group's level, or at the higher level that it
  /// needs. Errors: cluster_version if a member does not support that level.
  /// `logged` is a level that an earlier entry of the leader's log has.
  result<std::shared_ptr<const std::string>>
  encode(domain::log_entry& entry, environment& env,
         format_level logged = first_level);
  /// For an entry that other threads may be reading. It is replaced by a copy
  /// before an effect is added.
  result<std::shared_ptr<const std::string>>
  encode(std::shared_ptr<domain::log_entry>& entry, environment& env);
  /// Records that the group is now at this level, because such an entry has
  /// committed or a snapshot that contains one was installed.
  void advance_to(format_level level);

private:
  result<void> raise(domain::log_entry& entry, environment& env) const;

  uint32_t group_;
  std::shared_ptr<group_status> status_;
  std::shared_ptr<format_agreement> formats_;
  clock_offset_meter clock_offset_;
};

} // namespace queen::actors
