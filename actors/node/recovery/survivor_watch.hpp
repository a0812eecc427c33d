// Applies a survivor_guard to each Raft group of a node that has taken the
// identity of a forced recovery, and stops the node if it is late. The FORMAT
// file lists the groups that still need a guard after a restart. Thread safe.

#pragma once

#include "actors/node/node.hpp"
#include "actors/node/recovery/survivor_guard.hpp"

namespace queen::actors {

class survivor_watch {
public:
  survivor_watch(const node_settings& settings, const node_parts& parts,
                 persistence::directory_format& format,

                 const std::vector<raft::restored>& groups);

  /// Whether the message may be delivered.
  bool admit(raft::node_id from, const peer_message& message,
             const format_agreement& peers);
  /// Most members run with the identity `theirs`. If that is the one that this
  /// node has left, and the recovered cluster never had a leader, the node
  /// takes it back and stops. Returns whether the node is stopping.
  bool withdraw_for(const domain::uuid& theirs);

private:
  void stop(raft::node_id peer);

  const node_parts& parts_;
  persistence::directory_format& format_;
  std::mutex mutex_;
  std::vector<survivor_guard> guards_;
  bool stopped_ = false;
};

} // namespace queen::actors
