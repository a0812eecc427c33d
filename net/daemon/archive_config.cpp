#include "net/daemon/archive_config.hpp"

#include "actors/domain/cron.hpp"
#include "config/loopback.hpp"
#include "persistence/archive/archive_progress.hpp"
#include "persistence/backup/location.hpp"

#include <fmt/format.h>

#include <filesystem>

namespace queen::net {

result<actors::archive_settings>
archive_settings_of(const config::settings& settings) {
  actors::archive_settings out;
  const auto cron = domain::cron_line::parse(settings.archive_base_cron);
  if (!cron || !cron->next(0, absl::UTCTimeZone()))
    return error{
      errc::bad_setting,
      fmt::format("QUEEN_ARCHIVE_BASE_CRON={}: {}", settings.archive_base_cron,
                  cron ? "this date does not exist" : cron.reason().detail)};
  if (settings.archive_directory.empty())
    return out;
  out.directory = std::filesystem::absolute(settings.archive_directory);
  while (out.directory.size() > 1 && out.directory.back() == '/')
    out.directory.pop_back();
  // Shipping moves everything out of the directory.
  for (const auto& [name, other] :
       {std::pair{"QUEEN_RAFT_DIR", settings.directory},
        {"QUEEN_BACKUP_DIR", settings.backup_directory}})
    if (!other.empty() && (persistence::is_inside(out.directory, other) ||
                           persistence::is_inside(other, out.directory)))
      return error{errc::bad_setting,
                   fmt::format("QUEEN_ARCHIVE_DIR={}: must neither be inside "
                               "{} nor contain it",
                               settings.archive_directory, name)};
  out.interval_us =
    static_cast<int64_t>(settings.archive_interval_s) * domain::second_us;
  out.waiting_bytes_max = settings.archive_max_mb << 20;
  out.next_base = [line = *cron](domain::time_us time) {
    return line.next(time, absl::UTCTimeZone()).value_or(INT64_MAX);
  };
  return out;
}

bool has_stopped_archiving(const config::settings& settings) {
  std::error_code unreadable; // opening the data directory reports that
  return settings.archive_directory.empty() &&
         std::filesystem::exists(settings.directory + "/" +
                                   persistence::archive_progress::file_name,
                                 unreadable);
}

result<void> check_fork_settings(const config::settings& settings) {
  for (const auto& [name, is_set] :
       {std::pair{"QUEEN_RAFT_PEERS", !settings.raft_peers.empty()},
        {"QUEEN_RAFT_JOIN", settings.raft_join},
        {"QUEEN_RAFT_LISTEN", !settings.raft_listen.empty()},
        {"QUEEN_RAFT_RECOVER", settings.raft_recover},
        {"QUEEN_ARCHIVE_DIR", !settings.archive_directory.empty()},
        {"QUEEN_BACKUP_DIR", !settings.backup_directory.empty()},
        {"JWT_JWKS_URL", !settings.jwt_jwks_url.empty()}})
    if (is_set)
      return error{
        errc::bad_setting,
        fmt::format("a fork is isolated from production; unset {}", name)};
  if (!config::is_loopback_host(settings.bind_address))
    return error{errc::bad_setting,
                 "QUEEN_BIND_ADDR=" + settings.bind_address +
                   ": a fork listens only on a loopback address"};
  return {};
}

result<void> check_not_fork(const config::settings& settings) {
  // The boot reports a directory that cannot be read.
  std::error_code ignored;
  if (std::filesystem::exists(
        settings.directory + "/" + actors::fork_origin::file_name, ignored))
    return error{errc::bad_setting,
                 "QUEEN_RAFT_DIR=" + settings.directory +
                   " belongs to a fork, which cannot boot again; remove it, "
                   "and run queend --fork or --restore"};
  return {};
}

} // namespace queen::net
