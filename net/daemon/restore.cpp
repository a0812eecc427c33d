#include "net/daemon/restore.hpp"

#include "actors/node/backup/restore.hpp"
#include "net/daemon/daemon.hpp"
#include "net/daemon/logging.hpp"
#include "net/daemon/open_files.hpp"
#include "net/daemon/system_environment.hpp"
#include "persistence/disk/posix_reader.hpp"
#include "persistence/store/rocks_store.hpp"

#include <spdlog/spdlog.h>

namespace queen::net {

int run_restore(const config::settings& settings,
                const std::string& backup_directory) {
  set_up_logging(settings);
  if (!settings.odd_directory.empty())
    return log_failure({errc::bad_setting, settings.odd_directory});
  system_environment env;
  persistence::posix_reader backup;
  persistence::posix_disk disk;
  // One group is restored at a time, beside the copy that is being checked.
  const auto files = share_open_files(raise_open_file_limit(), 2);
  auto shared = persistence::make_shared_resources(
    settings.memory_mb << 18, settings.memory_mb << 19, files.per_store);
  const auto full_percent = static_cast<unsigned>(settings.disk_high_percent);
  actors::restore_wiring wiring;
  wiring.env = &env;
  wiring.source = &backup;
  wiring.target = &disk;
  wiring.open_store = [&shared](const std::string& directory) {
    return persistence::open_rocks_store(directory, shared);
  };
  wiring.log.incarnation_seed = env.random() | 1;
  wiring.disk_full_percent = full_percent;
  wiring.free_space = [full_percent](const std::string& directory) {
    return persistence::free_space_below(directory, full_percent);
  };
  wiring.notice = [](const std::string& message) {
    spdlog::info("{}", message);
  };
  auto restored = actors::restore(wiring, backup_directory, settings.directory);
  if (!restored)
    return log_failure(restored.reason());
  const auto groups = restored->groups.size();
  spdlog::info(
    "{} is a new data directory, restored from {}; start queend on it{}",
    settings.directory, backup_directory,
    groups == 1 ? "" : " with QUEEN_RAFT_GROUPS=" + std::to_string(groups));
  return 0;
}

} // namespace queen::net
