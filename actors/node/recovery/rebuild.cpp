#include "actors/node/recovery/rebuild.hpp"

#include "actors/node/directory_layout.hpp"
#include "actors/node/recovery/log_remains.hpp"
#include "actors/replication/raft/entry_levels.hpp"
#include "persistence/log/log_survey.hpp"
#include "persistence/repair.hpp"

#include <fmt/format.h>

namespace queen::actors {

namespace {

// The new files are written into this folder. Its log is renamed from
// `log.partial` once it is complete.
constexpr const char* staging_name = "rebuilding";
constexpr const char* partial_log_name = "log.partial";

class directory_rebuild {
public:
  directory_rebuild(const node_settings& settings, const node_parts& parts)
    : settings_(settings), parts_(parts), disk_(*parts.disk),
      directory_(settings.directory), staging_(directory_ + "/" + staging_name),
      repair_(disk_, directory_) {}

  result<void> run();

private:
  result<bool> contains(const std::string& folder,
                        const std::string& name) const;
  result<void> move(const std::string& from, const std::string& to) const;
  result<bool> is_staged(const std::string& name) const;
  result<void> finish_interrupted() const;
  result<bool> is_format_intact() const;
  result<void> read_stores();
  /// Returns whether the log is intact.
  result<bool> read_log();
  result<void> check_only_voter(uint32_t group, raft::log_origin origin) const;
  result<void> check_log_end(const std::string& preface) const;
  result<void> withdraw_repair();
  result<void> replace_format(const std::string& quarantine) const;
  result<void> replace_log(const std::string& quarantine) const;

  const node_settings& settings_;
  const node_parts& parts_;
  persistence::disk& disk_;
  const std::string directory_, staging_;
  persistence::repair repair_;
  std::vector<std::unique_ptr<persistence::store>> stores_;
  std::vector<raft::log_position> applied_;
  std::vector<std::optional<std::string>> members_; // encoded, by Raft group
  format_level level_ = first_level;
  bool has_torn_end_ = false;
  std::vector<persistence::log_append> records_; // of the new log
};

result<void> directory_rebuild::run() {
  const auto lock = TRY(disk_.lock(directory_));
  TRY(finish_interrupted());
  const bool format_intact = TRY(is_format_intact());
  TRY(read_stores());
  const bool log_intact = TRY(read_log());
  if (format_intact && log_intact) {
    TRY(check_log_end(""));
    parts_.notice("the log, FORMAT and the stores are intact");
    return {};
  }
  // The new log cannot show that it covers a store's torn write.
  if (!log_intact)
    for (const auto& store : stores_)
      if (const auto cut = TRY(store->confirm_recovery(false)))
        parts_.notice(*cut);
  TRY(withdraw_repair());
  const auto quarantine = directory_ + "/" + TRY(repair_.unused_folder());
  TRY(persistence::log::remove_spares(disk_, log_directory(directory_)));
  TRY(disk_.make_directory(staging_));
  if (!format_intact)
    TRY(replace_format(quarantine));
  if (!log_intact)
    TRY(replace_log(quarantine));
  TRY(disk_.remove_directory(staging_));
  TRY(check_log_end("FORMAT was replaced, but "));
  parts_.notice(
    "rebuild complete, and no entry was lost. The corrupt files are in " +
    quarantine + "; start queend as usual");
  return {};
}

// Nothing tells an interrupted write from acknowledged ones that were erased.
result<void>
directory_rebuild::check_log_end(const std::string& preface) const {
  if (!has_torn_end_)
    return {};
  return error{
    errc::recovery_needed,
    preface +
      "the end of the log is unreadable. After a power failure, that is an "
      "unacknowledged write, and queend cuts it when it starts. Otherwise "
      "acknowledged writes may be lost, so restore the archive or a backup"};
}

/// Also true for `name.<generation>`.
result<bool> directory_rebuild::contains(const std::string& folder,
                                         const std::string& name) const {
  const auto names = TRY(disk_.list(folder));
  return std::ranges::any_of(names, [&](const std::string& found) {
    return found == name ||
           (found.starts_with(name + ".") &&
            found.find_first_not_of("0123456789", name.size() + 1) ==
              std::string::npos);
  });
}

result<void> directory_rebuild::move(const std::string& from,
                                     const std::string& to) const {
  TRY(disk_.rename(from, to));
  TRY(disk_.sync_directory(persistence::parent_of(to)));
  return disk_.sync_directory(persistence::parent_of(from));
}

/// Whether a rebuild writes this entry of the staging folder. Drops a log's
/// spare files, which hold no data.
result<bool> directory_rebuild::is_staged(const std::string& name) const {
  if (name != "log" && name != partial_log_name)
    return name == "FORMAT" || name == "FORMAT.new";
  const auto log = staging_ + "/" + name;
  TRY(persistence::log::remove_spares(disk_, log));
  const auto files = TRY(disk_.list(log));
  return std::ranges::all_of(files, [](const std::string& file) {
    return persistence::segment_sequence(file).has_value();
  });
}

// A crash between the two last renames leaves no log, and the node does not
// boot.
result<void> directory_rebuild::finish_interrupted() const {
  const auto names = TRY(disk_.list(directory_));
  if (!std::ranges::contains(names, staging_name))
    return {};
  const auto staged = TRY(disk_.list(staging_));
  for (const auto& name : staged)
    if (!TRY(is_staged(name)))
      return error{errc::recovery_needed,
                   staging_ + " was not created by Queen, which needs that "
                              "name. Move it out of the data directory"};
  if (TRY(contains(staging_, "log"))) {
    const auto log = log_directory(directory_);
    TRY(disk_.make_directory(log));
    if (const auto files = TRY(disk_.list(log)); files.empty())
      TRY(move(log_directory(staging_), log));
  }
  return disk_.remove_directory(staging_);
}

result<bool> directory_rebuild::is_format_intact() const {
  persistence::directory_format format{disk_, directory_};
  const auto exists = format.load();
  if (exists && !*exists)
    return false;
  const auto checked =
    exists ? format.check_groups(settings_.groups) : exists.reason();
  if (checked || checked.reason().code == errc::damaged)
    return static_cast<bool>(checked);
  return checked.reason();
}

result<void> directory_rebuild::read_stores() {
  // Opening a missing store would create it.
  for (uint32_t g = 0; g <= settings_.groups; ++g)
    if (TRY(contains(directory_, fmt::format("group-{}", g))) !=
        (g < settings_.groups))
      return error{
        errc::bad_setting,
        fmt::format(
          "QUEEN_RAFT_GROUPS is {}, but {} does not have that many stores",
          settings_.groups, directory_)};
  for (uint32_t g = 0; g < settings_.groups; ++g) {
    auto store = TRY(parts_.open_store(store_directory(directory_, g)));
    TRY(store->verify());
    applier_state state{*store};
    TRY(state.load());
    applied_.push_back({state.applied_term(), state.applied_index()});
    members_.push_back(TRY(state.members()));
    level_ = std::max(level_, state.level());
    stores_.push_back(std::move(store));
  }
  return {};
}

result<bool> directory_rebuild::read_log() {
  log_remains remains{applied_};
  persistence::log_surveyor surveyor;
  surveyor.on_record = [&](persistence::log_append record) {
    remains.add(std::move(record));
  };
  surveyor.on_gap = [&] { remains.add_gap(); };
  surveyor.on_single_record = [&] { remains.limit_gap(); };
  // Beside other corruption, it may be more than an interrupted write. Before a
  // store's last entry it is, because the only voter applies only synced ones.
  surveyor.on_torn_end = [&] {
    has_torn_end_ = true;
    if (remains.has_gaps() || remains.ends_before_a_store())
      remains.add_gap();
  };
  TRY(persistence::survey_log(disk_, log_directory(directory_), surveyor));
  const bool intact = !remains.has_gaps();
  records_ = TRY(std::move(remains).finish());
  for (const auto& record : records_) {
    if (record.kind != persistence::record_kind::entry)
      continue;
    const raft::entry entry{record.term, record.index,
                            static_cast<raft::entry_kind>(record.tag),
                            record.payload};
    level_ = std::max(level_, level_of(entry));
    if (entry.kind == raft::entry_kind::members)
      members_[record.group] = *entry.payload;
  }
  if (level_ > newest_level)
    return error{errc::format_newer,
                 directory_ + " was written by a newer version of queend"};
  for (const auto& record : records_)
    if (record.kind == persistence::record_kind::hard_state)
      TRY(check_only_voter(record.group, raft::origin_from(record.tag)));
  return intact;
}

// Other voters rely on the votes of this node, which the log may have lost.
result<void>
directory_rebuild::check_only_voter(uint32_t group,
                                    raft::log_origin origin) const {
  raft::members members;
  if (members_[group])
    members = TRY(raft::decode_members(*members_[group]));
  else if (origin == raft::log_origin::alone ||
           origin == raft::log_origin::unknown)
    members = settings_.members;
  if (raft::voters_of(members) == std::set{settings_.self})
    return {};
  return error{errc::recovery_needed,
               "this node is not the only voter of its cluster, and copies the "
               "data of the others when it starts"};
}

result<void> directory_rebuild::withdraw_repair() {
  auto record = TRY(repair_.load());
  if (!record)
    return {};
  if (record->stage != persistence::repair_record::step::requested ||
      TRY(repair_.has_begun(*record)))
    return error{errc::recovery_needed,
                 "an automatic repair has already moved data to " +
                   record->folder};
  return repair_.withdraw(std::move(*record));
}

result<void>
directory_rebuild::replace_format(const std::string& quarantine) const {
  persistence::directory_format format{disk_, staging_};
  TRY(format.create(settings_.groups));
  TRY(format.allow(level_));
  if (const auto cluster = TRY(cluster_of(*stores_[0])); !cluster.nil())
    TRY(format.name_cluster(to_string(cluster)));
  TRY(disk_.make_directory(quarantine));
  if (const auto old = TRY(read_file(disk_, directory_, "FORMAT")))
    TRY(replace_file(disk_, quarantine, "FORMAT", *old));
  return move(staging_ + "/FORMAT", directory_ + "/FORMAT");
}

result<void>
directory_rebuild::replace_log(const std::string& quarantine) const {
  const auto partial = staging_ + "/" + partial_log_name;
  const auto no_replay = [](auto&&...) { return result<void>{}; };
  auto log =
    TRY(persistence::log::open(disk_, partial, settings_.log, no_replay));
  TRY(log->append(records_));
  log.reset();
  TRY(move(partial, log_directory(staging_)));
  TRY(disk_.make_directory(quarantine));
  TRY(move(log_directory(directory_), log_directory(quarantine)));
  return move(log_directory(staging_), log_directory(directory_));
}

} // namespace

result<void> rebuild_directory(const node_settings& settings,
                               const node_parts& parts) {
  return persistence::catch_read_failure([&] {
    return directory_rebuild{settings, parts}.run();
  });
}

} // namespace queen::actors
