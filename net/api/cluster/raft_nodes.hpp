// The peer query behind the routes that report the status of the nodes.

#pragma once

#include "actors/node/node.hpp"
#include "net/api/node_task.hpp"

namespace queen::net {

/// Asks another node for its status report and for the follower progress of the
/// Raft groups that it leads.
inline constexpr std::string_view member_status_query = "member";
void serve_member_status(const node_services& services,
                         std::function<void(std::string)> respond);

/// Encoded as the report's JSON on the first line, then one line for each led
/// Raft group and each of its followers, and one for each unreachable peer.
struct member_status {
  std::string json;
  std::vector<actors::raft_view> leads;
  std::set<raft::node_id> unreachable = {};
};
std::string encode(const member_status& status);
member_status decode_member_status(std::string_view text);

} // namespace queen::net
