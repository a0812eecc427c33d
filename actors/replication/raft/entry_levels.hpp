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
#include "raft/replicated_log.hpp"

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

  /// Call when this node is elected. The entries of earlier leaders commit
  /// before its own, so a level that one of them has is already in force.
  void begin_term(const raft::replicated_log& log);
  /// The level of the next entry that this leader writes.
  format_level current() const;
  /// The entry with which a new leader brings the group to `level`, so that it
  /// can serve. It needs only a majority.
  std::shared_ptr<const std::string> encode_first_raise(format_level level,
                                                        environment& env);
  /// Encodes a proposal at the current level, or at the higher one that its
  /// `level` asks for. Errors: cluster_version or timeout, if a member is not
  /// known to read that level; internal, if the entry does not fit its level.
  result<std::shared_ptr<const std::string>> encode(domain::log_entry& entry,
                                                    environment& env);
  /// Records that the group is now at this level, because such an entry has
  /// committed or a snapshot that contains one was installed.
  void advance_to(format_level level);

private:
  uint32_t group_;
  std::shared_ptr<group_status> status_;
  std::shared_ptr<format_agreement> formats_;
  clock_offset_meter clock_offset_;
  format_level logged_ = first_level; // in this term, perhaps uncommitted
};

} // namespace queen::actors
