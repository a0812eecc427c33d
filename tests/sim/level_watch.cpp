#include "tests/sim/level_watch.hpp"

#include "actors/domain/meta_rows.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/replication/raft/entry_levels.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/old_data.hpp"
#include "tests/sim/world.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

format_level level_in(const persistence::store* store) {
  const auto row = domain::key::meta(actors::level_row);
  return static_cast<format_level>(
    store ? domain::read_row<uint64_t>(*store, row).value_or(first_level)
          : first_level);
}

// A cluster's first raise also names it.
bool does_work(const domain::log_entry& entry) {
  return !entry.request_id.nil() ||
         !std::ranges::all_of(entry.effects, [](const auto& effect) {
           return std::holds_alternative<domain::name_cluster>(effect);
         });
}

} // namespace

level_watch::level_watch(world& cluster) : world_(cluster) {
  for (uint32_t group = 0; group < world_.groups(); ++group) {
    world_.follow_log(group, [this, group](const domain::log_entry& entry) {
      on_commit(group, entry);
    });
    if (const auto level = world_.old_level())
      groups_.emplace_back(serving_level, old_entry_count, *level);
    else
      groups_.emplace_back(serving_level, world_.committed_index(group),
                           level_in(world_.newest_store(group)));
  }
}

void level_watch::on_request(const domain::command& request) {
  if (const auto* raise = std::get_if<domain::raise_format>(&request))
    groups_[world_.group_of(request)].on_raise_request(raise->level);
}

void level_watch::on_reply(const domain::command& request,
                           const domain::reply& reply) {
  const auto group = world_.group_of(request);
  if (!std::holds_alternative<error>(reply))
    report(group, groups_[group].check_result());
}

void level_watch::on_post(raft::node_id to,
                          const actors::peer_message& message) {
  const auto* raft = std::get_if<actors::raft_message>(&message.body);
  const auto* append =
    raft ? std::get_if<raft::append_request>(&raft->body.body) : nullptr;
  if (!append)
    return;
  const auto level = actors::highest_level(append->entries);
  check_members_read(message.group, level);
  if (level > serving_level && world_.at_node(to).runs_previous_release())
    report(message.group, {"node " + std::to_string(to) +
                           " is sent an entry that it cannot read"});
}

void level_watch::on_tick(machine& host) {
  for (uint32_t group = 0; host.up() && group < groups_.size(); ++group) {
    const auto& status = host.node()->status(group);
    for (const auto& violation :
         groups_[group].check_node(status.applied, status.level))
      report(group, {"node " + std::to_string(host.id()) + ": " + violation});
  }
}

void level_watch::on_commit(uint32_t group, const domain::log_entry& entry) {
  check_members_read(group, entry.level);
  report(group, groups_[group].on_commit({world_.committed_index(group),
                                          entry.level, does_work(entry)}));
}

// No node is ever downgraded, so one that runs the previous release now did so
// when the entry was logged.
void level_watch::check_members_read(uint32_t group, format_level level) {
  if (level <= serving_level)
    return;
  for (raft::node_id id = 1; id <= world_.nodes(); ++id)
    if (world_.at_node(id).runs_previous_release() &&
        !world_.may_be_removed_since(group, id, 0))
      report(group, {"an entry of level " + std::to_string(level) +
                     " is logged, but node " + std::to_string(id) +
                     " does not read it"});
}

void level_watch::report(uint32_t group, const complaints& violations) {
  for (const auto& violation : violations)
    world_.complain("group " + std::to_string(group) + ": " + violation);
}

} // namespace queen::sim
