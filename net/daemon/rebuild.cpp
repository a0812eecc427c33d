#include "net/daemon/rebuild.hpp"

#include "actors/node/recovery/rebuild.hpp"
#include "net/daemon/daemon.hpp"
#include "net/daemon/logging.hpp"
#include "net/daemon/open_files.hpp"
#include "net/daemon/system_environment.hpp"
#include "net/daemon/wiring.hpp"
#include "persistence/disk/posix_disk.hpp"
#include "persistence/store/rocks_store.hpp"

#include <spdlog/spdlog.h>

namespace queen::net {

int run_rebuild(const config::settings& settings) {
  set_up_logging(settings);
  const auto cluster = cluster_config_of(settings);
  if (!cluster)
    return log_failure(cluster.reason());
  system_environment env;
  persistence::posix_disk disk;
  const auto files =
    share_open_files(raise_open_file_limit(), settings.raft_groups);
  const auto shared = persistence::make_shared_resources(
    settings.memory_mb << 18, settings.memory_mb << 19, files.per_store);
  actors::node_parts parts;
  parts.disk = &disk;
  parts.open_store = [&shared](const std::string& directory) {
    return persistence::open_rocks_store(directory, shared,
                                         persistence::store_recovery::from_log);
  };
  parts.notice = [](const std::string& message) {
    spdlog::info("{}", message);
  };
  const auto rebuilt =
    actors::rebuild_directory(node_settings_of(settings, *cluster, env), parts);
  if (rebuilt)
    return 0;
  return log_failure(
    {rebuilt.reason().code, "cannot rebuild " + settings.directory + ": " +
                              rebuilt.reason().detail + " (docs/backups.md)"});
}

} // namespace queen::net
