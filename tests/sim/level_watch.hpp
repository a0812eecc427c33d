// Applies the rules of format levels to a running cluster: those of
// checkers/format_levels.hpp, and that a group logs only what all its members
// read. The world reports to it, on its thread.

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/domain/replies.hpp"
#include "actors/replication/peer/peer_messages.hpp"
#include "tests/sim/checkers/format_levels.hpp"

namespace queen::sim {

class machine;
class world;

class level_watch {
public:
  /// Follows every group's log from now on.
  explicit level_watch(world& cluster);

  void on_request(const domain::command& request);
  void on_reply(const domain::command& request, const domain::reply& reply);
  void on_post(raft::node_id to, const actors::peer_message& message);
  void on_tick(machine& host);

private:
  void on_commit(uint32_t group, const domain::log_entry& entry);
  void check_members_read(uint32_t group, format_level level);
  void report(uint32_t group, const complaints& violations);

  world& world_;
  std::vector<level_history> groups_;
};

} // namespace queen::sim
