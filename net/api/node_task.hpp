// Handlers that need more than one command or one read of the store: those
// about the node, its actors, its files or its peers. They respond
// asynchronously.

#pragma once

#include "config/settings.hpp"
#include "net/api/request_context.hpp"

#include <chrono>

// Declared only, so that handlers which do not use the node need not parse CAF.
namespace caf {
class actor_system;
}

namespace queen::actors {
class environment;
class node;
} // namespace queen::actors

namespace queen::persistence {
class disk;
class store;
} // namespace queen::persistence

namespace queen::net {

class node_metrics;
class response_cache;

/// Counts of client requests that the HTTP front end holds or has held back.
struct request_load {
  uint64_t parked = 0;             // long polls that wait for messages
  uint64_t held = 0, rejected = 0; // for lack of memory, since startup
};

/// The services that a node task may use. They live as long as the HTTP front
/// end.
struct node_services {
  caf::actor_system& system; // spawn long-running work as a detached actor
  actors::node& node;
  actors::environment& env;
  persistence::disk& disk;
  const config::settings& settings;
  node_metrics& metrics;
  /// Submits a command as if a client had sent it. `on_reply` always runs, on
  /// the I/O thread, even without a leader or after a timeout. A timeout of 0
  /// selects the default.
  std::function<void(command_ptr command, std::chrono::milliseconds timeout,
                     std::function<void(const domain::reply&)> on_reply)>
    submit = {};
  /// The Raft group that stores a tenant's data.
  std::function<uint32_t(const domain::uuid& tenant)> group_of = {};
  std::function<request_load()> load = {};
  /// Runs a long read on the read executor. The work is cancelled when the
  /// request times out or its client disconnects.
  std::function<void(std::function<void()>)> read = {};
  /// Runs a function on the I/O thread. May be called from any thread.
  std::function<void(std::function<void()>)> post = {};
  // Caches for the responses that the console polls.
  std::shared_ptr<response_cache> needs = {}, queue_lists = {}, topologies = {};
  const node_services* unbound = nullptr;

  /// This node's copy of a tenant's data.
  std::shared_ptr<const persistence::store>
  store_of(const domain::uuid& tenant) const;
  /// For work that several requests wait for: no request can cancel it.
  const node_services& shared() const { return unbound ? *unbound : *this; }
};

/// Sends the response. Must be called once, from any thread.
using response_callback = std::function<void(http_response)>;
/// Runs on the I/O thread and must not block it.
using node_task =
  std::function<void(const node_services& services, response_callback respond)>;

} // namespace queen::net
