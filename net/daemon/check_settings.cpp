#include "net/daemon/check_settings.hpp"

#include "net/auth/key_source.hpp"
#include "net/daemon/archive_config.hpp"
#include "net/daemon/backup_scheduler.hpp"
#include "net/daemon/platform.hpp"
#include "net/daemon/wiring.hpp"
#include "net/http/client_tls.hpp"

#include <fmt/format.h>

#include <filesystem>

namespace queen::net {

int run_settings_check(const config::environment& variables) {
  int status = 0;
  auto reject = [&](const std::string& problem) {
    fmt::print("error: {}\n", problem);
    status = 1;
  };
  auto check = [&](const auto& outcome) {
    if (!outcome)
      reject(outcome.reason().detail);
  };
  auto settings = load_settings(variables, this_platform());
  check(settings);
  if (!settings)
    return status;
  for (auto& warning : settings->warnings)
    fmt::print("warning: {}\n", warning);
  std::error_code ignored;
  auto directory = std::filesystem::status(settings->directory, ignored);
  bool exists = std::filesystem::exists(directory);
  if (exists && !std::filesystem::is_directory(directory))
    reject(fmt::format("QUEEN_RAFT_DIR={}: must be a directory",
                       settings->directory));
  if (!settings->odd_directory.empty() && exists)
    fmt::print("warning: {}\n", settings->odd_directory);
  else if (!settings->odd_directory.empty())
    reject(settings->odd_directory);
  check(gateway_settings_of(*settings));
  check(cluster_config_of(*settings));
  check(payload_key_of(*settings));
  check(archive_settings_of(*settings));
  check(check_not_fork(*settings));
  auto backups =
    backup_schedule::from_settings(*settings, settings->raft_node_id);
  check(backups);
  if (backups && *backups) {
    auto warning = check_backup_location(**backups, *settings);
    check(warning);
    if (warning && !warning->empty())
      fmt::print("warning: {}\n", *warning);
  }
  if (!settings->tls_cert.empty())
    check(client_tls::open(settings->tls_cert, settings->tls_key));
  boost::asio::io_context io{1}; // never run
  if (settings->requires_tokens())
    check(key_source::open(io, key_places_of(*settings)));
  return status;
}

} // namespace queen::net
