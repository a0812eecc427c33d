#include "net/daemon/backup_folder.hpp"

#include "persistence/disk/posix_disk.hpp"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>

#include <sys/stat.h>
#include <unistd.h>

namespace queen::net {

namespace {

using persistence::backup_records;
using persistence::catalog_entry;

constexpr const char* schedule_file_name = "BACKUP_SCHEDULE";
constexpr int claim_attempts_max = 60;
// A run reads this much of the backups that it keeps. Of the others it checks
// the names and sizes of the files.
constexpr uint64_t checksummed_bytes_max = 1 << 30;

} // namespace

result<backup_folder::catalog> backup_folder::list() const {
  TRY(disk_.make_directory(schedule_.directory()));
  return persistence::list_backups(disk_, schedule_.directory());
}

result<backup_folder::catalog>
backup_folder::own(const catalog& backups, const std::string& cluster) const {
  const auto records = TRY(load_records());
  catalog out;
  for (const auto& backup : backups)
    if (schedule_.owns(backup, cluster, records))
      out.push_back(backup);
  return out;
}

result<std::optional<domain::time_us>> backup_folder::schedule_time() const {
  const auto text =
    TRY(persistence::read_file(disk_, data_directory_, schedule_file_name));
  if (!text)
    return std::optional<domain::time_us>{};
  domain::time_us time = 0;
  std::from_chars(text->data(), text->data() + text->size(), time);
  return std::optional{time};
}

result<void> backup_folder::record_schedule_time(domain::time_us time) {
  return persistence::replace_file(disk_, data_directory_, schedule_file_name,
                                   fmt::format("{}\n", time));
}

result<void> backup_folder::record_written(const std::string& name) {
  return update_records(
    [&](backup_records& records) { records.written.insert(name); });
}

result<void>
backup_folder::adopt_unrecorded(const catalog& backups,
                                const std::vector<uint64_t>& indexes) {
  const auto has_term = [](const auto& group) { return group.term != 0; };
  return update_records([&](backup_records& records) {
    for (const auto& backup : backups)
      if (const auto& manifest = backup.manifest;
          manifest && schedule_.time_in(backup.name) &&
          !manifest->cluster.empty() &&
          std::ranges::none_of(manifest->groups, has_term) &&
          !is_ahead(*manifest, indexes))
        records.written.insert(backup.name);
  });
}

result<void>
backup_folder::keep_lost_history(const catalog& backups,
                                 const std::string& cluster,
                                 const std::vector<uint64_t>& applied) {
  const auto candidates = TRY(own(backups, cluster));
  return update_records([&](backup_records& records) {
    for (const auto& backup : candidates)
      if (backup.manifest && (!records.written.contains(backup.name) ||
                              is_ahead(*backup.manifest, applied))) {
        spdlog::warn("backup: {} may have writes that this node does not have, "
                     "and is never removed",
                     path_of(backup.name));
        records.kept.insert(backup.name);
      }
  });
}

result<void> backup_folder::report_foreign(const catalog& backups,
                                           const std::string& cluster) const {
  const auto records = TRY(load_records());
  std::vector<std::string> names;
  for (const auto& backup : backups)
    if (schedule_.time_in(backup.name) &&
        !schedule_.owns(backup, cluster, records))
      names.push_back(backup.name);
  if (!names.empty())
    spdlog::warn("backup: keeping {} foreign backups in {}, the newest of them "
                 "{}. They belong to another cluster or history, or do not "
                 "name their cluster. Remove those that you do not need",
                 names.size(), schedule_.directory(), names.back());
  return {};
}

result<void> backup_folder::remove_incomplete(const std::string& cluster) {
  const auto backups = TRY(list());
  const auto candidates = TRY(own(backups, cluster));
  for (const auto& backup : candidates)
    if (!backup.manifest)
      TRY(remove(backup, cluster));
  return {};
}

result<std::string> backup_folder::claim(domain::time_us time,
                                         const std::string& cluster) {
  for (int attempt = 0; attempt < claim_attempts_max; ++attempt) {
    auto name = schedule_.name_at(time + attempt * int64_t{1'000'000});
    const auto path = path_of(name);
    // Of several brokers with the same node id, only one creates it.
    if (::mkdir(path.c_str(), persistence::private_directory_mode) != 0) {
      if (errno == EEXIST)
        continue;
      return error{errc::io_failed,
                   fmt::format("mkdir {}: {}", path, std::strerror(errno))};
    }
    if (!cluster.empty())
      return name;
    const auto recorded = record_written(name);
    if (recorded)
      return name;
    release(name);
    return recorded.reason();
  }
  return error{errc::backup_exists, path_of(schedule_.name_at(time)) +
                                      " and the names after it are taken"};
}

void backup_folder::release(const std::string& name) {
  if (::rmdir(path_of(name).c_str()) == 0)
    (void)update_records(
      [&](backup_records& records) { records.written.erase(name); });
}

result<void> backup_folder::prune(const std::string& newest) {
  const auto manifest = TRY(read_manifest(disk_, path_of(newest)));
  uint64_t budget = checksummed_bytes_max;
  if (auto checked = check(newest, manifest, budget); !checked) {
    // Otherwise each retry would leave another corrupt backup.
    if (checked.reason().code == errc::damaged)
      TRY(remove(read_catalog_entry(disk_, path_of(newest), newest),
                 manifest.cluster));
    return checked;
  }

  const auto backups = TRY(list());
  TRY(keep_lost_history(backups, manifest.cluster, indexes_in(manifest)));
  TRY(report_foreign(backups, manifest.cluster));
  const auto candidates = TRY(own(backups, manifest.cluster));
  return remove_expired(candidates, newest, manifest.cluster, budget);
}

result<void> backup_folder::prune_excess(const std::string& cluster,
                                         const std::vector<uint64_t>& applied) {
  const auto backups = TRY(list());
  auto candidates = TRY(own(backups, cluster));
  const auto records = TRY(load_records());
  std::erase_if(candidates, [&](const catalog_entry& backup) {
    return !backup.manifest || !records.written.contains(backup.name) ||
           is_ahead(*backup.manifest, applied);
  });
  if (candidates.size() <= schedule_.keep())
    return {};
  std::sort(candidates.rbegin(), candidates.rend(), persistence::is_older);
  for (const auto& backup : candidates) {
    auto checked = verify_backup(disk_, path_of(backup.name), *backup.manifest);
    if (checked)
      return remove_expired(candidates, backup.name, cluster,
                            checksummed_bytes_max);
    if (checked.reason().code != errc::damaged)
      return checked;
  }
  return {};
}

result<void> backup_folder::check(const std::string& name,
                                  const persistence::backup_manifest& expected,
                                  uint64_t& budget_bytes) const {
  const auto bytes = total_bytes(expected);
  if (bytes > budget_bytes)
    return verify_backup_sizes(disk_, path_of(name), expected);
  budget_bytes -= bytes;
  return verify_backup(disk_, path_of(name), expected);
}

result<void> backup_folder::remove_expired(const catalog& candidates,
                                           const std::string& newest,
                                           const std::string& cluster,
                                           uint64_t budget_bytes) {
  const auto is_intact = [&](const catalog_entry& backup) {
    const auto checked = check(backup.name, *backup.manifest, budget_bytes);
    if (!checked)
      spdlog::warn("backup: {}", checked.reason().detail);
    return bool{checked};
  };
  for (const auto& backup : schedule_.expired(candidates, newest, is_intact))
    TRY(remove(backup, cluster));
  return {};
}

result<void> backup_folder::remove(const catalog_entry& backup,
                                   const std::string& cluster) {
  const auto path = path_of(backup.name);
  // The listing may be old by now, so the proof is read again.
  const auto current = read_catalog_entry(disk_, path, backup.name);
  const auto records = TRY(load_records());
  if (!schedule_.owns(current, cluster, records) ||
      bool{current.manifest} != bool{backup.manifest})
    return error{errc::io_failed, path + " has changed, and was not removed"};
  TRY(persistence::remove_backup(disk_, path));
  spdlog::info("backup: removed {}", path);
  return update_records(
    [&](backup_records& changed) { changed.written.erase(backup.name); });
}

result<backup_records> backup_folder::load_records() const {
  return persistence::load_backup_records(disk_, data_directory_);
}

result<void> backup_folder::update_records(
  const std::function<void(backup_records&)>& change) {
  const auto before = TRY(load_records());
  auto after = before;
  change(after);
  if (after == before)
    return {};
  return save_backup_records(disk_, data_directory_, after);
}

std::string backup_folder::path_of(const std::string& name) const {
  return schedule_.directory() + "/" + name;
}

} // namespace queen::net
