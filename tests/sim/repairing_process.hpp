// What the daemon does around a node's boot when data is corrupt, for a
// simulated machine: it drives the product's self_repair. One per process.

#pragma once

#include "actors/node/recovery/self_repair.hpp"

namespace queen::sim {

class repairing_process {
public:
  /// `stop` ends the process, with the error that it would log.
  repairing_process(const actors::node_settings& settings,
                    const actors::node_parts& parts,
                    std::function<void(const error&)> stop);

  /// The settings to boot with; empty if the process listens or has stopped.
  std::optional<actors::node_settings> resume();
  void on_storage_failure(const error& failure);
  /// The node has caught up.
  void finish();

  /// It waits for proof that its peers hold its data.
  bool listening() const { return watch_ != nullptr; }
  std::string announce() const { return repair_.announce(); }
  std::string report() const { return watch_->report(); }
  void on_announcement(raft::node_id from, std::string_view bytes);
  void on_message(const actors::peer_message& message, int64_t now_us);

private:
  actors::self_repair repair_;
  std::function<void(const error&)> stop_;
  actors::source_watch* watch_ = nullptr;
  bool finished_ = false;
};

} // namespace queen::sim
