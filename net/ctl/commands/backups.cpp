// `queenctl backup list` and `backup verify`. Given a path, they read this
// machine's disk and need no running broker.

#include "net/ctl/command.hpp"
#include "net/ctl/command_context.hpp"
#include "persistence/backup/ownership.hpp"
#include "persistence/disk/posix_reader.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <set>

namespace queen::ctl {

namespace {

constexpr const char* backup_schedule_path = "/api/v1/admin/backups/schedule";

const columns backup_columns{{"NAME", "name"},
                             {"COMPLETE", "complete"},
                             {"CREATED", "at", column::time},
                             {"NODE", "node"},
                             {"SIZE", "bytes", column::bytes},
                             {"VERSION", "version", column::text, true},
                             {"CLUSTER", "cluster", column::text, true},
                             {"FOREIGN", "foreign"},
                             {"ERROR", "error", column::prose}};

template <class Value>
Value value_or_fail(result<Value> outcome) {
  if (!outcome)
    throw command_error{exit_code::failure, outcome.reason().detail};
  return *std::move(outcome);
}

/// A row as the broker lists it.
std::string backup_row(const persistence::catalog_entry& backup) {
  const auto name = client::quoted(backup.name);
  const auto cluster =
    backup.owner && !backup.owner->cluster.empty()
      ? R"(,"cluster":)" + client::quoted(backup.owner->cluster)
      : "";
  if (!backup.manifest)
    return fmt::format(R"({{"name":{},"complete":false,"error":{}{}}})", name,
                       client::quoted(backup.manifest.reason().detail),
                       cluster);
  const auto& manifest = *backup.manifest;
  return fmt::format(
    R"({{"name":{},"complete":true,"at":{},"node":{},"version":{},"bytes":{}{}}})",
    name, client::quoted(manifest.created_at), manifest.node,
    client::quoted(manifest.version), total_bytes(manifest), cluster);
}

json parse_own_json(const std::string& text) {
  auto parsed = client::read_json(text);
  if (!parsed)
    throw command_error{exit_code::failure, "a backup's name is not UTF-8"};
  return std::move(*parsed);
}

json_response fetch_backup_schedule(command_context& ctx) {
  auto response = ctx.get(backup_schedule_path);
  if (client::text_at(response.body, "directory").empty())
    throw command_error{exit_code::usage_error,
                        "the node has no QUEEN_BACKUP_DIR; specify a path"};
  return response;
}

int list_backups(command_context& ctx) {
  const auto directory = ctx.args.positional(0);
  if (directory.empty()) {
    const auto response = fetch_backup_schedule(ctx);
    ctx.out.list(client::list_at(response.body, "backups"), backup_columns,
                 response.text);
    return 0;
  }
  persistence::posix_reader disk;
  std::vector<std::string> rows;
  for (const auto& backup :
       value_or_fail(persistence::list_backups(disk, directory)))
    rows.push_back(backup_row(backup));
  const auto text = fmt::format("[{}]", fmt::join(rows, ","));
  ctx.out.list(parse_own_json(text), backup_columns, text);
  return 0;
}

/// The scheduled backups of the node, which must run on this machine.
std::string scheduled_backup_directory(command_context& ctx) {
  auto directory = ctx.env_var("QUEEN_BACKUP_DIR");
  if (directory.empty())
    directory = client::text_at(fetch_backup_schedule(ctx).body, "directory");
  if (!std::filesystem::is_directory(directory))
    throw command_error{exit_code::failure,
                        directory + " does not exist here; run this command on "
                                    "the node's machine"};
  return directory;
}

/// The node's list of `directory`. With QUEEN_BACKUP_DIR, there may be no node,
/// or it may use another directory.
std::optional<json> listing_of(command_context& ctx,
                               const std::string& directory) {
  if (ctx.env_var("QUEEN_BACKUP_DIR").empty())
    return fetch_backup_schedule(ctx).body;
  client::request request{"GET", backup_schedule_path};
  request.retried = false;
  auto listing = client::read_json(ctx.server().call(request).body);
  std::error_code missing;
  if (!listing || !std::filesystem::equivalent(
                    client::text_at(*listing, "directory"), directory, missing))
    return std::nullopt;
  return listing;
}

/// Leaves out the backups that the node does not list as its own.
std::vector<persistence::catalog_entry>
own_backups(command_context& ctx, persistence::disk& disk,
            const std::string& directory) {
  auto backups = value_or_fail(persistence::list_backups(disk, directory));
  const auto listing = listing_of(ctx, directory);
  if (!listing) {
    ctx.out.warn("no node has listed this directory, so its newest backup may "
                 "belong to another cluster");
    return backups;
  }
  std::set<std::string> own;
  for (const auto& row : client::list_at(*listing, "backups").GetArray())
    if (!client::flag_at(row, "foreign"))
      own.insert(client::text_at(row, "name"));
  std::erase_if(backups, [&](const auto& backup) {
    return backup.owner && !own.contains(backup.name);
  });
  return backups;
}

/// The names of the complete backups that may have been written last. A wrong
/// clock misorders dates, and a rolled-back data directory misorders indexes.
struct newest_backups {
  std::string by_date, by_index;
};

newest_backups
newest_complete(std::vector<persistence::catalog_entry> backups) {
  std::erase_if(backups, [](const auto& backup) { return !backup.manifest; });
  if (backups.empty())
    return {};
  const auto latest = std::ranges::max(backups, {}, [](const auto& backup) {
    return std::pair{backup.manifest->created_at, backup.name};
  });
  // Indexes are comparable only within a cluster.
  std::erase_if(backups, [&](const auto& backup) {
    return backup.manifest->cluster != latest.manifest->cluster;
  });
  return {latest.name, std::ranges::max(backups, persistence::is_older).name};
}

/// Empty if the node has no finished backup. If a scheduled backup's manifest
/// is unreadable, its name tells its age.
newest_backups
newest_finished(std::vector<persistence::catalog_entry> backups) {
  auto newest = newest_complete(backups);
  std::erase_if(backups, [](const auto& backup) {
    return !backup.name.starts_with("queen-") ||
           !backup.name.contains("Z-node");
  });
  const auto scheduled = newest_complete(backups);
  for (const auto& backup : backups)
    if (!backup.manifest && !backup.owner &&
        backup.name > std::min(scheduled.by_date, scheduled.by_index))
      newest = {backup.name, backup.name};
  return newest;
}

persistence::backup_manifest verified_manifest(persistence::disk& disk,
                                               const std::string& path) {
  auto manifest = value_or_fail(persistence::read_manifest(disk, path));
  value_or_fail(persistence::verify_backup(disk, path, manifest));
  return manifest;
}

int verify_backup(command_context& ctx) {
  persistence::posix_reader disk;
  std::string path = ctx.args.positional(0);
  if (path.empty()) {
    const auto directory = scheduled_backup_directory(ctx);
    const auto newest = newest_finished(own_backups(ctx, disk, directory));
    if (newest.by_date.empty())
      return ctx.nothing_to_do("there is no complete backup");
    path = directory + "/" + newest.by_date;
    if (newest.by_index != newest.by_date) {
      const auto other = directory + "/" + newest.by_index;
      verified_manifest(disk, other);
      ctx.out.note(other + " has an earlier date but a higher log index, so it "
                           "was checked too, and is intact");
    }
  } else if (!path.contains('/') && !std::filesystem::exists(path)) {
    path = scheduled_backup_directory(ctx) + "/" + path;
  }
  const auto manifest = verified_manifest(disk, path);
  ctx.out.outcome(path + " is intact: all files match their checksums",
                  parse_own_json(backup_row({path, manifest})));
  return 0;
}

} // namespace

std::vector<command> backup_commands() {
  return {
    {.name = "backup list",
     .help = "List the node's scheduled backups, or those in a local directory",
     .arguments = "[folder]",
     .aliases = "ls",
     .run = &list_backups,
     .any_level = true},
    {.name = "backup verify",
     .help = "Check a backup's files against its checksums",
     .arguments = "[folder]",
     .run = &verify_backup,
     .details = "Takes a path on this machine, or a name from \"backup list\". "
                "Without either, it checks the node's newest backup. A "
                "missing, added or corrupt file gives exit code 2.",
     .any_level = true},
  };
}

} // namespace queen::ctl
