#include "net/daemon/backup_schedule.hpp"

#include <absl/time/time.h>
#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

namespace queen::net {

namespace {

constexpr int64_t first_retry_us = 60'000'000, retry_max_us = 3'600'000'000;

} // namespace

result<std::optional<backup_schedule>>
backup_schedule::from_settings(const config::settings& settings,
                               uint64_t node) {
  auto invalid = [&](const std::string& problem) {
    return error{errc::bad_setting, fmt::format("QUEEN_BACKUP_CRON={}: {}",
                                                settings.backup_cron, problem)};
  };
  if (settings.backup_directory.empty()) {
    if (settings.backup_cron != config::settings{}.backup_cron)
      return invalid("set QUEEN_BACKUP_DIR too");
    return std::optional<backup_schedule>{};
  }
  const auto cron = domain::cron_line::parse(settings.backup_cron);
  if (!cron)
    return invalid(cron.reason().detail);
  if (!cron->next(0, absl::UTCTimeZone()))
    return invalid("this date does not exist");
  auto directory =
    std::filesystem::absolute(settings.backup_directory).string();
  while (directory.size() > 1 && directory.back() == '/')
    directory.pop_back();
  return std::optional{
    backup_schedule{std::move(directory), *cron, settings.backup_keep, node}};
}

std::string backup_schedule::name_at(domain::time_us time) const {
  return fmt::format("queen-{}-node{}",
                     absl::FormatTime("%Y%m%dT%H%M%SZ",
                                      absl::FromUnixMicros(time),
                                      absl::UTCTimeZone()),
                     node_);
}

std::optional<domain::time_us>
backup_schedule::time_in(const std::string& name) const {
  absl::Time parsed;
  if (!absl::ParseTime(fmt::format("queen-%E4Y%m%dT%H%M%SZ-node{}", node_),
                       name, &parsed, nullptr))
    return std::nullopt;
  const auto time = absl::ToUnixMicros(parsed);
  return name_at(time) == name ? std::optional{time} : std::nullopt;
}

domain::time_us backup_schedule::next_after(domain::time_us time) const {
  return cron_.next(time, absl::UTCTimeZone()).value_or(INT64_MAX);
}

bool backup_schedule::owns(const persistence::catalog_entry& backup,
                           const std::string& cluster,
                           const persistence::backup_records& records) const {
  return time_in(backup.name) && backup.owner && backup.owner->node == node_ &&
         !is_foreign(backup, cluster, records);
}

domain::time_us backup_schedule::last_success(const catalog& own,
                                              domain::time_us now) const {
  domain::time_us newest = 0;
  for (const auto& backup : own)
    if (auto time = time_in(backup.name);
        time && *time <= now && backup.manifest)
      newest = std::max(newest, *time);
  return newest;
}

backup_schedule::catalog backup_schedule::expired(
  const catalog& own, const std::string& newest,
  const std::function<bool(const persistence::catalog_entry&)>& is_intact)
  const {
  // `newest` is kept whatever the other names say, because the clock may once
  // have been ahead.
  catalog older;
  for (const auto& backup : own)
    if (backup.name != newest && backup.manifest)
      older.push_back(backup);
  if (older.size() < keep_)
    return {};
  std::ranges::sort(older, persistence::is_older);
  for (size_t kept = 1; kept < keep_ && !older.empty(); older.pop_back())
    kept += is_intact(older.back()) ? 1 : 0;
  return older;
}

int64_t backup_schedule::retry_delay_us(unsigned failures) {
  return std::min(retry_max_us,
                  first_retry_us << (std::clamp(failures, 1U, 7U) - 1));
}

} // namespace queen::net
