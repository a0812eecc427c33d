#include "net/daemon/restore.hpp"

#include "actors/node/archive/archive_restore.hpp"
#include "actors/node/archive/wall_time_check.hpp"
#include "actors/node/buffered_store.hpp"
#include "net/daemon/archive_config.hpp"
#include "net/daemon/daemon.hpp"
#include "net/daemon/history_command.hpp"
#include "net/daemon/logging.hpp"
#include "net/daemon/open_files.hpp"
#include "net/daemon/replay_arguments.hpp"
#include "net/daemon/system_environment.hpp"
#include "net/daemon/wiring.hpp"
#include "persistence/archive/missing_tail.hpp"
#include "persistence/backup/location.hpp"
#include "persistence/disk/posix_reader.hpp"
#include "persistence/store/rocks_store.hpp"

#include <spdlog/spdlog.h>

namespace queen::net {

namespace {

/// The disks and stores of a process that runs no node.
class offline_storage {
public:
  /// `stores` are open at a time, beside the copy that is being checked.
  offline_storage(const config::settings& settings, uint32_t stores)
    : shared_(persistence::make_shared_resources(
        settings.memory_mb << 15, settings.memory_mb << 17,
        share_open_files(raise_open_file_limit(), stores + 1).per_store)) {
    const auto full_percent = static_cast<unsigned>(settings.disk_high_percent);
    wiring.env = &env_;
    wiring.source = &source_;
    wiring.target = &target_;
    wiring.open_store = [this,
                         cache_bytes = (settings.memory_mb << 15) /
                                       stores](const std::string& directory)
      -> result<std::unique_ptr<persistence::store>> {
      auto rocks = TRY(persistence::open_rocks_store(directory, shared_));
      return actors::make_buffered_store(std::move(rocks), buffer_bytes,
                                         cache_bytes);
    };
    wiring.log.incarnation_seed = env_.random() | 1;
    wiring.disk_full_percent = full_percent;
    wiring.free_space = [full_percent](const std::string& directory) {
      return persistence::free_space_below(directory, full_percent);
    };
    wiring.notice = [](const std::string& message) {
      spdlog::info("{}", message);
    };
  }

  actors::restore_wiring wiring;

private:
  static constexpr size_t buffer_bytes = 2 << 20;

  system_environment env_;
  persistence::posix_reader source_;
  persistence::posix_disk target_;
  persistence::shared_resources shared_;
};

result<persistence::archive_catalog> open_archive(persistence::disk& disk,
                                                  const std::string& root,
                                                  const std::string& cluster) {
  auto catalog = TRY(persistence::archive_catalog::open(
    disk, root, cluster,
    [](const std::string& message) { spdlog::warn("{}", message); }));
  if (catalog.bases.empty())
    return error{errc::recovery_needed,
                 root + " has no complete base of cluster " + catalog.name()};
  return catalog;
}

result<void> check_outside_archive(const std::string& setting,
                                   const std::string& directory,
                                   const std::string& archive) {
  if (!persistence::is_inside(directory, archive))
    return {};
  return error{errc::bad_setting,
               setting + "=" + directory + ": must be outside the archive"};
}

/// Every Raft group has its own indexes, so a guess could select another time.
result<void> check_entry_groups(const replay_arguments& command,
                                const persistence::archive_catalog& catalog) {
  if (!command.omits_group || catalog.groups() == 1)
    return {};
  return actors::outside_archive(
    catalog,
    "the archive has several Raft groups, so name the entry as GROUP:INDEX");
}

void report_restored(const config::settings& settings,
                     const std::string& source, size_t groups) {
  spdlog::info("work after the restored moment repeats, and workflow runs may "
               "wait for `queenctl workflow accept-keys`; follow "
               "docs/restore.md before workers connect");
  spdlog::info(
    "if workers use the inbox without a business key, fill "
    "queen.inbox_lost before you start them (docs/restore.md, step 6); "
    "otherwise joins and messages with new ids may be applied twice");
  spdlog::info(
    "{} is a new data directory, restored from {}; start queend on it{}",
    settings.directory, source,
    groups == 1 ? "" : " with QUEEN_RAFT_GROUPS=" + std::to_string(groups));
}

// A clock step leaves no trace in the archive unless a later entry was shipped.
void warn_of_omitted_entries(
  const persistence::archive_catalog& catalog,
  const std::vector<persistence::archive_position>& ends) {
  for (uint32_t group = 0; group < ends.size(); ++group)
    if (const auto last = catalog.last_index(group); last > ends[group].index)
      spdlog::warn(
        "--until omits entries {} to {} of group {}. If a wall clock was set "
        "back and this time occurred twice, the first occurrence was used; "
        "check those entries with queend --history",
        ends[group].index + 1, last, group);
}

result<std::vector<persistence::archive_position>>
restore_to_target(const config::settings& settings,
                  const replay_arguments& command,
                  const persistence::archive_catalog& catalog) {
  TRY(
    check_outside_archive("QUEEN_RAFT_DIR", settings.directory, catalog.root));
  TRY(check_entry_groups(command, catalog));
  actors::replay_bounds bounds(catalog.groups());
  if (command.query.until)
    TRY(actors::check_wall_time(catalog, *command.query.until));
  if (command.before)
    bounds = TRY(actors::bounds_before(catalog, *command.before));
  else if (command.query.until)
    bounds = TRY(actors::bounds_until(catalog, *command.query.until));
  else
    TRY(persistence::check_group_tails(catalog));
  offline_storage storage{settings, 1};
  storage.wiring.versions_above = command.versions_above;
  auto ends = TRY(actors::restore_archive(storage.wiring, catalog, bounds,
                                          command.mode == replay_mode::fork
                                            ? actors::restore_purpose::fork
                                            : actors::restore_purpose::recovery,
                                          settings.directory));
  for (size_t group = 0; group < ends.size(); ++group)
    spdlog::info("group {} ends with entry {} at {}", group, ends[group].index,
                 domain::to_iso(ends[group].stamp));
  if (command.query.until && command.mode != replay_mode::fork)
    warn_of_omitted_entries(catalog, ends);
  return ends;
}

result<int> run_restore(const config::settings& settings,
                        const replay_arguments& command) {
  persistence::posix_reader disk;
  const auto clusters = persistence::archived_clusters(disk, command.source);
  if (command.before || command.query.until || !command.cluster.empty() ||
      (clusters && !clusters->empty())) {
    const auto catalog =
      TRY(open_archive(disk, command.source, command.cluster));
    TRY(restore_to_target(settings, command, catalog));
    report_restored(settings, command.source, catalog.groups());
    return 0;
  }
  if (disk.list(command.source + "/base"))
    return error{errc::bad_request,
                 command.source + " is one cluster's part of an archive; name "
                                  "the directory above it"};
  offline_storage storage{settings, 1};
  storage.wiring.versions_above = command.versions_above;
  const auto manifest =
    TRY(actors::restore(storage.wiring, command.source, settings.directory));
  report_restored(settings, command.source, manifest.groups.size());
  return 0;
}

result<int> run_fork(config::settings settings,
                     const replay_arguments& command) {
  TRY(check_fork_settings(settings));
  persistence::posix_reader disk;
  const auto catalog = TRY(open_archive(disk, command.source, command.cluster));
  const auto ends = TRY(restore_to_target(settings, command, catalog));
  actors::fork_origin origin;
  origin.cluster = catalog.cluster;
  origin.group = command.before ? command.before->group : 0;
  origin.entry = ends[origin.group].index + 1;
  for (const auto& end : ends)
    origin.stamps.push_back(end.stamp);
  settings.clock = "manual";
  settings.raft_groups = catalog.groups();
  settings.auto_repair = false; // it would run this command again
  return run_broker(settings, "", origin);
}

result<int> run_history(const config::settings& settings,
                        const replay_arguments& command,
                        const config::environment& variables) {
  const auto given = variables.find("TMPDIR");
  // /tmp is often in memory.
  const auto temporary = given == variables.end() || given->second.empty()
                           ? "/var/tmp"
                           : given->second;
  TRY(check_outside_archive("TMPDIR", temporary, command.source));
  auto query = command.query;
  query.key = TRY(payload_key_of(settings));
  persistence::posix_reader disk;
  const auto catalog = TRY(open_archive(disk, command.source, command.cluster));
  TRY(check_entry_groups(command, catalog));
  offline_storage storage{settings, catalog.groups()};
  const auto printed = print_history(storage.wiring, catalog, query, temporary);
  if (!printed && printed.reason().code != errc::shutting_down)
    return printed.reason();
  // The end line is still right, and a later export can resume from it.
  if (printed && !query.until)
    if (const auto tails = persistence::check_group_tails(catalog); !tails)
      catalog.warn(tails.reason().detail);
  return printed ? 0 : 1;
}

result<int> dispatch_replay(const config::settings& settings,
                            const std::vector<std::string>& arguments,
                            const config::environment& variables) {
  const auto command =
    parse_replay_arguments(arguments, system_environment{}.wall_us());
  if (!command) {
    persistence::posix_reader disk;
    const auto catalog = open_archive(disk, arguments[1], "");
    return catalog ? actors::outside_archive(*catalog, command.reason().detail)
                   : command.reason();
  }
  if (command->mode == replay_mode::history)
    return run_history(settings, *command, variables);
  if (!settings.odd_directory.empty())
    return error{errc::bad_setting, settings.odd_directory};
  return command->mode == replay_mode::fork ? run_fork(settings, *command)
                                            : run_restore(settings, *command);
}

} // namespace

bool is_replay_command(const std::vector<std::string>& arguments) {
  return arguments.size() >= 2 &&
         (arguments[0] == "--restore" || arguments[0] == "--fork" ||
          arguments[0] == "--history") &&
         (arguments.size() == 2 || arguments[2].starts_with("--"));
}

int run_replay_command(const config::settings& settings,
                       const std::vector<std::string>& arguments,
                       const config::environment& variables) {
  set_up_logging(settings);
  const auto status = dispatch_replay(settings, arguments, variables);
  return status ? *status : log_failure(status.reason());
}

} // namespace queen::net
