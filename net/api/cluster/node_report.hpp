// The JSON status report of one node, for the routes under /api/v1/raft.

#pragma once

#include "actors/node/node.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/node_task.hpp"

namespace queen::net {

enum class report_form : uint8_t {
  status,      // includes the cluster's identity
  own_member,  // a member entry for the local node
  other_member // a member entry requested by another node
};
/// Reports this node. `view` is that of Raft group 0. Call on the I/O thread.
std::string report_node(const node_services& services,
                        const actors::raft_view& view, report_form form);

/// Writes a member's replication progress as the leader knows it; all null for
/// the leader itself.
void write_progress(json_writer& out, const actors::raft_view& leader,
                    raft::node_id member);

} // namespace queen::net
