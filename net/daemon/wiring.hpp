// What the settings mean to the node and to the edge.

#pragma once

#include "config/settings.hpp"
#include "net/auth/authorizer.hpp"
#include "net/gateway/gateway.hpp"
#include "net/peer/peer_connection.hpp"
#include "raft/membership.hpp"

namespace queen::net {

/// Where a node stands among the others; by default alone.
struct cluster_config {
  raft::node_id self = 1;
  raft::members peers{{1, {}}}; // this node too
  bool joins = false;           // it waits to be added, whatever `peers` says
  std::string listen;           // host:port for the other nodes; empty: none
};

/// Errors: bad_setting, of what QUEEN_RAFT_* say together.
result<cluster_config> cluster_config_of(const config::settings& from);

actors::node_settings node_settings_of(const config::settings& from,
                                       const cluster_config& cluster,
                                       actors::environment& env);

peer_options peer_options_of(const config::settings& from,
                             const cluster_config& cluster);

/// Errors: bad_setting, of QUEEN_TENANT_GROUPS.
result<gateway_settings> gateway_settings_of(const config::settings& from);

actors::shared_settings shared_settings_of(const config::settings& from,
                                           const gateway_settings& parsed);

/// Null without QUEEN_ENCRYPTION_KEY. Errors: bad_setting.
result<persistence::payload_key_ptr>
payload_key_of(const config::settings& from);
/// Errors: bad_setting, when the store's payloads are sealed by another key.
result<void> verify_payload_key(const persistence::store& of,
                                const persistence::payload_key_ptr& key);

/// What tokens must be, and what needs none.
auth_settings gate_settings_of(const config::settings& from);
key_locations key_places_of(const config::settings& from);

/// `open_files` is how many the process may have.
server_options server_options_of(const config::settings& from,
                                 uint64_t open_files);

} // namespace queen::net
