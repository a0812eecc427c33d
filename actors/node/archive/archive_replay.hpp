// Rebuilds the store of one Raft group from an archive: installs a base, and
// feeds the later entries to the applier. Restores, forks and the history all
// use it. Runs without a node, and blocks.

#pragma once

#include "actors/node/archive/replay_target.hpp"
#include "actors/node/backup/restore.hpp"
#include "actors/replication/applier/applier_state.hpp"
#include "persistence/archive/archive_reader.hpp"

#include <map>

namespace queen::actors {

/// What the replays of all groups share.
struct replay_source {
  const restore_wiring& wiring;
  const persistence::archive_catalog& catalog;
  std::string directory;                         // holds the stores
  std::map<std::string, bool> intact_bases = {}; // by path, once verified
};

class archive_replay {
public:
  /// The arguments must outlive it.
  archive_replay(replay_source& source, uint32_t group,
                 persistence::store& store, replay_bound end);

  /// Brings the store to `start`, from the newest intact base within it.
  /// Without `start`, installs the oldest intact base. Errors: bad_request if
  /// there is no such base; those of `peek`; storage_full, io_failed.
  result<void> seek(const std::optional<replay_bound>& start);

  /// The next entry, or null at the end. Errors: recovery_needed at a gap or a
  /// conflict; format_newer.
  result<const persistence::archived_entry*> peek();
  /// The effects of that entry; none for one of Raft's own.
  const domain::log_entry& effects() const { return decoded_; }
  /// Applies that entry. Its rows are in the store after `commit`.
  result<applied_entry> apply();
  result<void> commit();

  persistence::archive_position position() const {
    return {state_.applied_index(), state_.applied_term(), state_.last_stamp()};
  }

private:
  result<void> install_base(const replay_bound& bound, bool oldest);
  bool is_intact(const persistence::archive_base& base);
  bool contradicts_log_files() const;
  result<void> check_end() const;
  error stopped_by(const error& cause) const;
  result<void> report_progress();

  replay_source& source_;
  const uint32_t group_;
  persistence::store& store_;
  const replay_bound end_;
  const uint64_t last_index_;
  applier_state state_;
  persistence::archive_reader reader_;
  std::optional<persistence::archived_entry> next_;
  domain::log_entry decoded_;
  bool ended_ = false;
  size_t unflushed_ranges_ = 0;
  int64_t reported_us_;
};

} // namespace queen::actors
