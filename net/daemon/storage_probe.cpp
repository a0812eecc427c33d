#include "net/daemon/storage_probe.hpp"

#include "actors/node/node.hpp"
#include "actors/protocol/payload_encryption.hpp"
#include "net/daemon/failure_policy.hpp"
#include "net/metrics/node_metrics.hpp"
#include "persistence/repair.hpp"

namespace queen::net {

namespace {

constexpr std::chrono::milliseconds storage_probe_interval{100};

} // namespace

storage_probe::storage_probe(const node_services& services)
  : services_(services) {
  const auto check = [this] {
    measure_disk();
    services_.node.measure_space();
    verify_encryption_keys();
  };
  check();
  thread_.emplace("storage.probe", storage_probe_interval, check);
}

// If the disk cannot be measured, the last measurement stands.
void storage_probe::measure_disk() const {
  const auto& directory = services_.settings.directory;
  auto& status = services_.metrics.maintenance().storage;
  if (const auto used = services_.disk.used_percent(directory))
    status.used_percent = *used;
  services_.metrics.maintenance().set_disk(read_disk_usage(directory));
  if (const auto folders =
        persistence::repair{services_.disk, directory}.quarantines())
    status.quarantines = *folders;
}

// A follower learns the active key from the log or from a snapshot.
void storage_probe::verify_encryption_keys() const {
  auto& node = services_.node;
  for (uint32_t group = 0; group < node.groups(); ++group) {
    if (!node.status(group).caught_up)
      continue;
    const auto verified = persistence::catch_read_failure(
      [&] { return actors::verify_key_proof(node.store(group)); });
    // The store has reported a failed read itself.
    if (!verified && verified.reason().code == errc::bad_setting)
      stop_process(verified.reason());
  }
}

} // namespace queen::net
