// Questions that neither one command nor committed rows answer: about the node
// as a whole, its actors, its files or the other nodes. The answer comes when
// it comes, and the edge goes on meanwhile.

#pragma once

#include "actors/node/node.hpp"
#include "config/settings.hpp"
#include "net/http/api/call.hpp"

namespace queen::net {

class numbers;
class answer_board;

/// Calls of clients that the edge holds, or has held back.
struct call_load {
  uint64_t parked = 0;            // that wait for messages
  uint64_t held = 0, refused = 0; // for want of room, since the start
};

/// What such a handler may use; all of it lives as long as the edge does.
struct node_services {
  caf::actor_system& system; // for what takes long: spawn it detached
  actors::node& node;
  actors::environment& env;
  persistence::disk& disk;
  const config::settings& settings;
  class numbers& numbers;
  /// A command for the engine, as if a client had sent it. The reply comes on
  /// the io thread, also when there is no leader or the time is over; 0: as
  /// long as all calls may take.
  std::function<void(std::shared_ptr<const domain::command> what,
                     std::chrono::milliseconds wait,
                     std::function<void(const domain::reply&)> told)>
    submit = {};
  /// Where a tenant's data is.
  std::function<uint32_t(const domain::uuid& tenant)> group_of = {};
  std::function<call_load()> load = {};
  /// Runs what reads many rows on a thread where it holds up nobody else. The
  /// work is cancelled when the request times out or its client disconnects.
  std::function<void(std::function<void()>)> read = {};
  /// Runs something on the io thread, from any other one.
  std::function<void(std::function<void()>)> post = {};
  // Answers that pages ask for all the time.
  std::shared_ptr<answer_board> needs = {}, queue_lists = {};
  const node_services* unbound = nullptr;

  /// For work that several requests wait for: no request can cancel it.
  const node_services& shared() const { return unbound ? *unbound : *this; }
};

/// Takes the answer, once, from any thread.
using answer_port = std::function<void(rendered)>;
/// Runs on the io thread and must not block it.
using node_call =
  std::function<void(const node_services& of, answer_port answer)>;

} // namespace queen::net
