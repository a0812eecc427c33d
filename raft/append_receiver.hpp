// The follower's side of replication: takes a leader's entries and responds.

#pragma once

#include "raft/data_recovery.hpp"
#include "raft/election.hpp"

namespace queen::raft {

class append_receiver {
public:
  append_receiver(replica& node, election& elections, data_recovery& recovery)
    : node_(node), election_(elections), recovery_(recovery) {}

  /// The request's term must not be later than the node's.
  void on_request(node_id from, const append_request& request);
  /// The message must be of the node's term.
  void on_keep_alive(node_id from);
  /// A follower keeps the entries that its leader keeps, since it may lead
  /// next.
  void compact_log() {
    node_.log.compact(done_with_, node_.settings.retain_bytes_max);
  }

private:
  void follow(node_id leader, const append_request& request);

  replica& node_;
  election& election_;
  data_recovery& recovery_;
  index_t done_with_ = 0;     // a leader needed nothing up to here
  uint64_t responded_at_ = 0; // the last response ahead of the disk
};

} // namespace queen::raft
