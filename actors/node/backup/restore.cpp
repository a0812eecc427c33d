#include "actors/node/backup/restore.hpp"

#include "actors/node/backup/restore_identity.hpp"
#include "actors/node/backup/restore_outlook.hpp"
#include "actors/node/backup/store_copier.hpp"
#include "actors/replication/applier/applier_state.hpp"
#include "actors/replication/snapshot/snapshot_names.hpp"
#include "config/ensure.hpp"
#include "persistence/backup/catalog.hpp"
#include "persistence/directory_format.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace queen::actors {

namespace {

using persistence::backup_directory;
using persistence::backup_manifest;

// Entries of an empty file system, or left by locking an empty directory.
bool is_ignorable(std::string_view name) {
  return name == persistence::lost_and_found || name == "LOCK";
}

class restorer {
public:
  restorer(const restore_wiring& wiring, const restore_plan& plan,
           std::string directory)
    : wiring_(wiring), plan_(plan), directory_(std::move(directory)),
      format_(*wiring_.target, directory_) {}

  result<void> make_directory();
  result<void> populate();
  /// Removes everything that was created.
  void undo();

private:
  result<void> check_empty() const;
  result<persistence::log_append> restore_group(uint32_t number);
  result<void> create_log(std::vector<persistence::log_append> records) const;

  const restore_wiring& wiring_;
  const restore_plan& plan_;
  const std::string directory_;
  persistence::directory_format format_;
  std::unique_ptr<persistence::directory_lock> lock_;
  restore_outlook outlook_;
  bool existed_ = false; // the directory, before the restore
};

result<void> restorer::check_empty() const {
  auto entries = TRY(wiring_.target->list(directory_));
  for (auto& name : entries)
    if (!is_ignorable(name))
      return error{errc::bad_setting,
                   directory_ + " must be absent or empty, but contains " +
                     name +
                     ". Choose another directory, or move this one aside"};
  return {};
}

result<void> restorer::make_directory() {
  existed_ = static_cast<bool>(wiring_.target->list(directory_));
  TRY(wiring_.target->make_directory(directory_));
  TRY(check_empty());
  auto lock = TRY(wiring_.target->lock(directory_));
  lock_ = std::move(lock);
  // Under the lock, this proves that `undo` removes only what was restored.
  TRY(check_empty());
  uint64_t bytes = wiring_.log.segment_bytes + plan_.bytes;
  auto free_bytes = TRY(wiring_.free_space ? wiring_.free_space(directory_)
                                           : result<uint64_t>{bytes});
  if (free_bytes < bytes)
    return error{errc::storage_full,
                 fmt::format("{}: {} MB are needed, but only {} MB are free "
                             "below QUEEN_RAFT_DISK_HIGH_PCT",
                             directory_, (bytes >> 20) + 1, free_bytes >> 20)};
  return {};
}

/// Returns the snapshot record with which the group's log starts.
result<persistence::log_append> restorer::restore_group(uint32_t number) {
  auto store =
    TRY(wiring_.open_store(directory_ + "/group-" + std::to_string(number)));
  TRY(plan_.fill(number, *store));
  applier_state filled{*store};
  TRY(filled.load());
  TRY(format_.allow(filled.level()));
  const auto now = wiring_.env->wall_us();
  const restore_identity identity{
    *domain::parse_uuid(format_.cluster()),
    now,
    !plan_.resumes_now,
    {plan_.lost.stamp, std::max(plan_.lost.version, wiring_.versions_above)}};
  const auto first_version = TRY(reset_for_restore(*store, number, identity));
  if (plan_.resumes_now) {
    if (const auto end = std::max(filled.last_stamp(), plan_.lost.stamp);
        end > now)
      wiring_.notice(fmt::format(
        "the history of group {} reaches {}, ahead of this machine's clock. If "
        "this clock is wrong, correct it and restore again. Otherwise, "
        "workflow runs that sleep beyond that time may have woken in the lost "
        "history; check their calls before you start workers",
        number, domain::to_iso(end)));
    wiring_.notice(fmt::format(
      "group {}: key versions and lock tokens continue from {}. If another "
      "system has seen a higher token, restore again with --versions-above "
      "TOKEN",
      number, first_version));
    TRY(outlook_.add(*store, filled.last_stamp(), now));
  }
  persistence::log_append out;
  out.kind = persistence::record_kind::snapshot;
  out.group = number;
  out.term = filled.applied_term();
  out.index = filled.applied_index();
  return out;
}

/// Writes a log that looks as if it had been compacted up to the stores.
result<void>
restorer::create_log(std::vector<persistence::log_append> records) const {
  auto log = persistence::log::open(
    *wiring_.target, directory_ + "/log", wiring_.log,
    [](const persistence::log_append&) { return result<void>{}; });
  if (!log)
    return log.reason();
  for (size_t number = 0, groups = records.size(); number < groups; ++number) {
    auto state = records[number];
    state.kind = persistence::record_kind::hard_state;
    state.index = 0;
    state.payload = std::make_shared<const std::string>(
      raft::encode(raft::hard_state{state.term, 0}));
    records.push_back(std::move(state));
  }
  return (*log)->append(records);
}

result<void> restorer::populate() {
  // Writes FORMAT with zero groups, so that a partial restore cannot boot. That
  // precedes the long verification: an empty directory would boot without data.
  TRY(format_.allow(std::max(plan_.level, serving_level)));
  TRY(format_.name_cluster(to_string(wiring_.env->new_uuid())));
  TRY(plan_.prepare());
  std::vector<persistence::log_append> records;
  const auto groups = plan_.groups;
  for (uint32_t number = 0; number < groups; ++number) {
    auto record = TRY(restore_group(number));
    records.push_back(std::move(record));
  }
  TRY(create_log(std::move(records)));
  TRY(wiring_.target->sync_directory(directory_));
  for (const auto& notice : outlook_.notices())
    wiring_.notice(notice);
  return format_.create(groups);
}

void restorer::undo() {
  ENSURE(lock_);
  auto entries = wiring_.target->list(directory_);
  if (!entries)
    return;
  // Remove FORMAT last, because leftovers without it might boot.
  std::stable_partition(entries->begin(), entries->end(),
                        [](auto& name) { return name != "FORMAT"; });
  for (auto& name : *entries)
    if (!is_ignorable(name))
      if (!wiring_.target->remove_directory(directory_ + "/" + name))
        return;
  if (!existed_)
    (void)wiring_.target->remove_directory(directory_);
}

} // namespace

result<void> install_backup(const restore_wiring& wiring,
                            const std::string& backup,
                            const backup_manifest& manifest, uint32_t group,
                            const std::string& directory,
                            persistence::store& store) {
  std::vector<snapshot_file> files;
  for (auto& file : manifest.groups[group].files)
    files.push_back({file.name, file.bytes});
  incoming_snapshot copy{*wiring.target, directory + snapshots_directory +
                                           incoming_name(group)};
  store_copier copier{{*wiring.source, backup + "/" + backup_directory(group)},
                      {*wiring.target, copy.directory()},
                      wiring.disk_full_percent};
  TRY(copier.begin(files));
  for (bool finished = false; !finished;) {
    TRY(wiring.check_interrupt());
    finished = TRY(copier.step());
  }
  if (copier.copied() != manifest.groups[group].files)
    return error{errc::io_failed, backup + " changed during the restore"};
  TRY(copy.check(wiring.open_store, store));
  return store.replace_by(copy.directory());
}

result<void> create_data_directory(const restore_wiring& wiring,
                                   const restore_plan& plan,
                                   const std::string& directory) {
  restorer job{wiring, plan, directory};
  TRY(job.make_directory());
  auto done = persistence::catch_read_failure([&] { return job.populate(); });
  if (!done)
    job.undo();
  return done;
}

result<backup_manifest> restore(const restore_wiring& wiring,
                                const std::string& backup,
                                const std::string& directory) {
  auto manifest = TRY(persistence::read_manifest(*wiring.source, backup));
  restore_plan plan;
  plan.groups = static_cast<uint32_t>(manifest.groups.size());
  plan.level = manifest.level;
  plan.bytes = total_bytes(manifest);
  plan.prepare = [&] {
    wiring.notice(fmt::format(
      "{}: created by queend {} on node {} at {}; verifying checksums", backup,
      manifest.version, manifest.node, manifest.created_at));
    return persistence::verify_backup(*wiring.source, backup, manifest);
  };
  plan.fill = [&](uint32_t group, persistence::store& store) {
    return install_backup(wiring, backup, manifest, group, directory, store);
  };
  TRY(create_data_directory(wiring, plan, directory));
  return manifest;
}

} // namespace queen::actors
