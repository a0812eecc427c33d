#include "actors/node/recovery/survivor_watch.hpp"

#include "actors/node/recovery/forced_recovery.hpp"

#include <fmt/format.h>

namespace queen::actors {

namespace {

// How long survivors wait for each other, in election timeouts.
constexpr int64_t survivor_wait_timeouts = 10;

} // namespace

survivor_watch::survivor_watch(const node_settings& settings,
                               const node_parts& parts,
                               persistence::directory_format& format,

                               const std::vector<raft::restored>& groups)
  : parts_(parts), format_(format) {
  auto peers = raft::voters_of(settings.members);
  peers.erase(settings.self);
  const auto until_us =
    parts.env->steady_us() + survivor_wait_timeouts * settings.election_us;
  for (const auto& group : groups) {
    raft::log_position end{group.snapshot_term, group.snapshot_index};
    if (!group.entries.empty())
      end = {group.entries.back().term, group.entries.back().index};
    guards_.emplace_back(end, peers, until_us);
  }
}

bool survivor_watch::admit(raft::node_id from, const peer_message& message,
                           const format_agreement& peers) {
  using decision = survivor_guard::decision;
  const std::lock_guard lock{mutex_};
  if (stopped_)
    return false;
  if (!format_.joining().groups.contains(message.group))
    return true;
  auto& guard = guards_.at(message.group);
  auto decided = decision::deliver;
  if (const auto* consensus = std::get_if<raft_message>(&message.body)) {
    const auto sender = peers.data_status_of(from, message.group);
    decided = guard.on_message(
      consensus->body, sender ? sender->origin : raft::log_origin::unknown,
      parts_.env->steady_us());
  } else if (std::holds_alternative<snapshot_offer>(message.body)) {
    decided = guard.on_leader(from);
  }
  if (decided == decision::stop)
    stop(from);
  // Durable before the message can change the log.
  if (guard.has_joined())
    if (const auto recorded = format_.record_joined(message.group); !recorded) {
      stopped_ = true;
      parts_.fatal(recorded.reason());
    }
  return !stopped_ && decided == decision::deliver;
}

bool survivor_watch::withdraw_for(const domain::uuid& theirs) {
  const std::lock_guard lock{mutex_};
  const auto joining = format_.joining();
  if (stopped_ || joining.former_cluster != to_string(theirs) ||
      joining.groups.size() != guards_.size())
    return stopped_;
  stopped_ = true;
  const auto undone = undo_forced_recovery(format_, joining.former_cluster);
  parts_.fatal(
    undone ? error{errc::recovery_needed,
                   "QUEEN_RAFT_RECOVER: most members of this node's cluster "
                   "are running with their data, so the forced recovery was "
                   "withdrawn. Start this node without the setting"}
           : undone.reason());
  return true;
}

void survivor_watch::stop(raft::node_id peer) {
  stopped_ = true;
  auto message =
    fmt::format("QUEEN_RAFT_RECOVER: node {} belongs to a recovered cluster "
                "that has started without this node, and may lack writes that "
                "this node has. Its data stays in place. To read it, recover "
                "this node with only itself in QUEEN_RAFT_PEERS; to join, "
                "start it on an empty directory (docs/backups.md)",
                peer);
  // A node without an identity would be accepted by any cluster.
  const auto& former = format_.joining().former_cluster;
  const auto identity =
    former.empty() ? to_string(parts_.env->new_uuid()) : former;
  if (const auto undone = undo_forced_recovery(format_, identity); !undone)
    message += ". Copy the directory before the next start, because " +
               undone.reason().detail;
  parts_.fatal({errc::recovery_needed, std::move(message)});
}

} // namespace queen::actors
