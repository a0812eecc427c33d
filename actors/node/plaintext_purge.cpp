#include "actors/node/plaintext_purge.hpp"

#include "actors/node/backup/backup_actor.hpp"
#include "actors/protocol/state_encryption.hpp"
#include "actors/query/key_usage.hpp"
#include "actors/replication/applier/applier_state.hpp"
#include "actors/replication/snapshot/snapshot_names.hpp"
#include "persistence/archive/archive_spool.hpp"

#include <caf/send.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace queen::actors {

result<std::vector<std::string>> plaintext_purge::advance() {
  const std::lock_guard lock{mutex_};
  std::vector<std::string> remaining;
  if (!has_encrypted_rows_) {
    if (TRY(has_plaintext_rows())) {
      remaining.emplace_back("stored data, which is not all encrypted yet");
      return remaining;
    }
    has_encrypted_rows_ = true;
    started_us_ = wiring_.env->broker_us();
  }
  if (!TRY(purge_stores()))
    remaining.emplace_back("the stores' files, until they are compacted");
  if (!TRY(purge_log()))
    remaining.emplace_back(
      "the log, until all members and the archive have its old entries");
  TRY(find_copies(remaining));
  return remaining;
}

result<bool> plaintext_purge::has_plaintext_rows() const {
  queries::key_usage usage;
  for (const auto& group : wiring_.groups) {
    if (!stored_rewrite_progress(*group.store))
      return true;
    if (!group.store->is_purged())
      TRY(count_key_usage(*group.store, usage));
  }
  return usage.plaintext.any();
}

// One at a time, because each needs space for a copy.
result<bool> plaintext_purge::purge_stores() {
  for (size_t group = 0; group < wiring_.groups.size(); ++group) {
    auto& store = *wiring_.groups[group].store;
    if (store.is_purged())
      continue;
    if (std::exchange(compacting_, std::nullopt) != group) {
      TRY(store.flush());
      const auto bytes = store.size().disk_bytes;
      const auto space = TRY(wiring_.disk->space(wiring_.directory));
      if (!space.stays_below(wiring_.disk_high_percent, bytes))
        return error{
          errc::storage_full,
          fmt::format("removing earlier plaintext from Raft group {} needs {} "
                      "MB below QUEEN_RAFT_DISK_HIGH_PCT; enlarge the disk",
                      group, (bytes >> 20) + 1)};
    }
    TRY(store.purge());
    if (!store.is_purged()) {
      compacting_ = group;
      return false;
    }
  }
  return true;
}

result<bool> plaintext_purge::purge_log() {
  if (wiring_.log_stats->has_freed_retired_files)
    return true;
  caf::anon_send(wiring_.log, retire_log_files{});
  for (const auto& group : wiring_.groups) {
    const auto applied = TRY(applier_state::stored_position(*group.store));
    TRY(group.store->flush());
    caf::anon_send(group.raft, checkpointed{applied.index});
  }
  return false;
}

result<void> plaintext_purge::find_copies(std::vector<std::string>& remaining) {
  const bool are_originals_purged = remaining.empty();
  const auto snapshots =
    TRY(wiring_.disk->list(wiring_.directory + snapshots_directory));
  if (std::any_of(snapshots.begin(), snapshots.end(), is_snapshot_name))
    remaining.emplace_back("a running snapshot or backup, until it ends");
  const auto names = TRY(wiring_.disk->list(wiring_.directory));
  for (const auto& name : names)
    if (name.starts_with("corrupt-"))
      remaining.push_back(
        fmt::format("{}/{}, until you remove it", wiring_.directory, name));
  const auto archive = wiring_.archive();
  is_archive_shipped_ =
    are_originals_purged &&
    (is_archive_shipped_ || !archive ||
     (!archive->has_waiting_base &&
      archive->delay_us <= wiring_.env->broker_us() - started_us_));
  if (are_originals_purged && !is_archive_shipped_)
    remaining.emplace_back("QUEEN_ARCHIVE_DIR, until its files are shipped");
  if (archive && is_archive_shipped_)
    TRY(find_former_archives(remaining));
  return {};
}

// The archiver watches only the directory of the current cluster id, which a
// restore or a forced recovery changes.
result<void> plaintext_purge::find_former_archives(
  std::vector<std::string>& remaining) const {
  const auto& root = wiring_.archive_directory;
  const auto current = TRY(cluster_name(*wiring_.groups[0].store));
  const auto clusters =
    TRY(persistence::archived_clusters(*wiring_.disk, root));
  for (const auto& cluster : clusters)
    if (const auto path = fmt::format("{}/{}", root, cluster);
        cluster != current &&
        persistence::has_spooled_files(*wiring_.disk, path))
      remaining.push_back(path + ", of another cluster id, until its files are "
                                 "shipped or you remove them");
  return {};
}

} // namespace queen::actors
