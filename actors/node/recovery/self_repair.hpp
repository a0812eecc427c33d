// Replaces a node's corrupt data without an operator, if that provably loses
// nothing. A process that finds corruption calls `request` and restarts. Before
// it boots the node, the next process calls `resume`, which
//
// - moves a store aside that the node's own log can rebuild,
// - returns a watch, if the data must come from other members, or
// - fails, and leaves all files in place, if no other copy can exist.
//
// `request` and `finish` are thread-safe; the rest precedes the boot.

#pragma once

#include "actors/node/node.hpp"
#include "actors/node/recovery/source_watch.hpp"
#include "persistence/repair.hpp"

#include <mutex>

namespace queen::actors {

class self_repair {
public:
  self_repair(node_settings settings, node_parts parts);

  /// Whether the process should restart because of this storage failure.
  /// Returns the error to stop with otherwise.
  result<void> request(const error& failure);

  /// Null: the node can boot. Otherwise feed the watch with what peers send
  /// until it is proven, and call `set_aside`. Errors: io_failed, format_newer,
  /// bad_setting, and damaged if the data cannot be replaced.
  result<source_watch*> resume();
  /// What the node tells its peers while the watch is not proven.
  std::string announce() const;
  /// Precondition: the watch is proven.
  result<void> set_aside();

  /// The settings with which the node must boot.
  node_settings boot_settings() const;
  /// The folder with the corrupt data; empty if no repair is in progress.
  std::optional<std::string> quarantine() const;
  /// The node has caught up.
  result<void> finish();

private:
  bool is_enabled() const;
  result<void> decide(persistence::repair_record record);
  result<void> move(persistence::repair_record record);

  const node_settings settings_;
  const node_parts parts_;
  persistence::repair files_;
  std::optional<persistence::repair_record> record_;
  std::unique_ptr<persistence::directory_lock> lock_; // until the boot
  std::optional<source_watch> watch_;
  std::mutex marker_mutex_;
  bool requested_ = false; // by this process
};

} // namespace queen::actors
