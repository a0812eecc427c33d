// Connects the archiver to a node.

#include "actors/node/archive/archiver.hpp"
#include "actors/node/archive/wall_time_check.hpp"
#include "actors/node/node.hpp"
#include "actors/tenant_group/reply_hooks.hpp"

#include <caf/send.hpp>

#include <algorithm>

namespace queen::actors {

caf::actor node::spawn_archiver() {
  archiver_wiring wiring;
  wiring.settings = settings_.archive;
  wiring.env = parts_.env;
  wiring.disk = parts_.disk;
  wiring.data_directory = settings_.directory;
  wiring.self = settings_.self;
  wiring.disk_high_percent = settings_.disk_high_percent;
  for (const auto& each : groups_)
    wiring.groups.push_back(
      {each->status, each->store, each->last_at_boot, each->counters});
  // A long election timeout must not make a restore to a time less exact.
  wiring.heartbeat_gap_us =
    std::min(settings_.election_us * 2 / 5, wall_time_tolerance_us);
  wiring.cluster = [this] { return cluster(); };
  wiring.append_empty_entry = [this](uint32_t number,
                                     std::function<void(bool)> done) {
    submit batch;
    batch.requests.push_back(
      {std::make_shared<const domain::command>(domain::raise_format{}),
       on_reply([done = std::move(done)](const domain::reply& reply) {
         done(!std::holds_alternative<error>(reply));
       })});
    caf::anon_send(tenant_group_of(number), std::move(batch));
  };
  wiring.hold = settings_.log.archive;
  wiring.on_hold_moved = [this] { caf::anon_send(log_writer_, check_space{}); };
  wiring.warn = parts_.warn;
  archiver_ = std::make_shared<archiver>(std::move(wiring), log_->reader());
  return caf::actor_cast<caf::actor>(
    parts_.env->has_threads()
      ? system_.spawn<caf::detached>(run_archiver, archiver_)
      : system_.spawn(run_archiver, archiver_));
}

void node::start_due_base() {
  if (archiver_ && backup_running_.expired())
    if (auto request = archiver_->take_due_base())
      back_up(std::move(*request));
}

result<void> node::demand_base() {
  if (!archiver_)
    return error{errc::bad_request, "this node does not archive; send the "
                                    "request to one with QUEEN_ARCHIVE_DIR"};
  return archiver_->demand_base();
}

std::optional<archive_status> node::archive() const {
  return archiver_ ? std::optional{archiver_->status()} : std::nullopt;
}

} // namespace queen::actors
