#include "tests/sim/repairing_process.hpp"

namespace queen::sim {

repairing_process::repairing_process(const actors::node_settings& settings,
                                     const actors::node_parts& parts,
                                     std::function<void(const error&)> stop)
  : repair_(settings, parts), stop_(std::move(stop)) {}

std::optional<actors::node_settings> repairing_process::resume() {
  auto resumed = repair_.resume();
  if (!resumed) {
    stop_(resumed.reason());
    return std::nullopt;
  }
  watch_ = *resumed;
  return watch_ ? std::nullopt : std::optional{repair_.boot_settings()};
}

void repairing_process::on_storage_failure(const error& failure) {
  auto requested = repair_.request(failure);
  stop_(requested ? failure : requested.reason());
}

void repairing_process::finish() {
  if (repair_.quarantine() && !std::exchange(finished_, true))
    (void)repair_.finish();
}

void repairing_process::on_announcement(raft::node_id from,
                                        std::string_view bytes) {
  watch_->on_announcement(from, actors::decode_announcement(bytes));
}

// The daemon boots the node in the same process; a restart is the harder case.
void repairing_process::on_message(const actors::peer_message& message,
                                   int64_t now_us) {
  if (const auto* raft = std::get_if<actors::raft_message>(&message.body))
    watch_->on_message(message.group, raft->body, now_us);
  if (!watch_->proven())
    return;
  watch_ = nullptr;
  auto moved = repair_.set_aside();
  stop_(moved ? error{errc::damaged, "the data was set aside"}
              : moved.reason());
}

} // namespace queen::sim
