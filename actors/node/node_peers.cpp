// A node's traffic with its peers: message routing, status queries and
// announcements.

#include "actors/domain/founding.hpp"
#include "actors/domain/meta_rows.hpp"
#include "actors/domain/recovery_id.hpp"
#include "actors/domain/rows.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/node/node.hpp"
#include "actors/node/recovery/forced_recovery.hpp"
#include "actors/node/recovery/survivor_watch.hpp"
#include "actors/protocol/tenant_guard.hpp"
#include "actors/replication/applier/applier_state.hpp"
#include "actors/replication/snapshot/same_cluster.hpp"
#include "raft/quorum.hpp"

#include <caf/send.hpp>

namespace queen::actors {

namespace {

// An older node closes the connection when it receives a query.
constexpr format_level peer_query_level = 5;
// A node that lacks a committed entry for this long announces that it lags.
constexpr int64_t lag_timeouts_max = 5;
// For this long after its first write, a cluster stops serving if its founding
// looks like a mistake.
constexpr int64_t new_cluster_us = 3600 * domain::second_us;

/// What the group's voters have announced of their logs.
std::vector<raft::data_status> voter_statuses(const format_agreement& peers,
                                              uint32_t group) {
  std::vector<raft::data_status> out;
  for (const auto id : peers.voters_of(group))
    out.push_back(
      peers.data_status_of(id, group).value_or(raft::data_status{}));
  return out;
}

} // namespace

void node::on_peer_message(raft::node_id from, peer_message message) {
  // The sender has a different configuration, or belongs to another cluster.
  if (message.group >= groups_.size() || foreign_peers_.contains(from))
    return;
  // A cluster at format level 1 has no id, so its members do not look foreign.
  if (!format_.recovery_mark().empty() &&
      formats_->is_unnamed_stranger(from, message.group))
    return;
  if (survivor_ && !survivor_->admit(from, message, *formats_))
    return;
  // This node could forward no request to such a leader. Without its heartbeats
  // it has none, and so rejects requests and reports that it is not ready.
  if ((holds_raft<raft::append_request>(message) ||
       holds_raft<raft::keep_alive>(message)) &&
      links_ && !links_->is_reachable(from))
    return;
  if (auto query = std::get_if<peer_query>(&message.body))
    return on_peer_query(from, std::move(*query));
  if (auto response = std::get_if<peer_query_response>(&message.body))
    return queries_->on_response(from, std::move(*response));
  auto& group = *groups_[message.group];
  if (links_ && holds_raft<raft::keep_alive>(message))
    links_->record_keep_alive(
      message.group,
      {parts_.env->steady_us(), std::get<raft_message>(message.body).body});
  auto to_tenant_group = [&](auto& payload) {
    caf::anon_send(group.tenants,
                   peer_message_arrived{from, std::move(payload)});
  };
  if (auto consensus = std::get_if<raft_message>(&message.body))
    caf::anon_send(group.raft, raft_received{std::move(*consensus)});
  else if (auto request = std::get_if<forwarded_request>(&message.body))
    to_tenant_group(*request);
  else if (auto response = std::get_if<forwarded_response>(&message.body))
    to_tenant_group(*response);
  else if (auto cancel = std::get_if<forwarded_cancel>(&message.body))
    to_tenant_group(*cancel);
  else if (links_)
    caf::anon_send(
      snapshots_, snapshot_message{from, links_->to(from), std::move(message)});
}

// The status may be outdated. Recipients check the term and the sender.
std::vector<std::pair<raft::node_id, peer_message>> node::keep_alives() const {
  std::vector<std::pair<raft::node_id, peer_message>> out;
  if (!links_)
    return out;
  for (const auto& [peer, link] : links_->all()) {
    if (!formats_->check_node(peer, serving_level))
      continue;
    for (uint32_t group = 0; group < groups_.size(); ++group) {
      const auto& state = *groups_[group]->status;
      const raft::keep_alive signal{state.term.load()};
      const auto leader = state.leader.load();
      if (leader == settings_.self || leader == peer)
        out.emplace_back(
          peer,
          peer_message{group, raft_message{{settings_.self, peer, signal}, 0}});
    }
  }
  return out;
}

void node::view(uint32_t group, std::function<void(raft_view)> on_reply) const {
  caf::anon_send(groups_[group]->raft, view_raft{std::move(on_reply)});
}

// -- queries about a whole node -----------------------------------------------

void node::query_peer(raft::node_id peer, std::string query_text,
                      std::chrono::microseconds timeout,
                      peer_queries::callback on_reply) {
  auto link = links_ ? links_->to(peer) : peer_link_actor{};
  if (!link)
    return on_reply(error{errc::not_found, "no member has this id"});
  if (auto supported = formats_->check_node(peer, peer_query_level); !supported)
    return on_reply(supported.reason());
  auto deadline_us = parts_.env->steady_us() + timeout.count();
  if (auto query = queries_->begin(peer, std::move(query_text), deadline_us,
                                   std::move(on_reply)))
    caf::anon_send(link, post{{0, std::move(*query)}});
}

void node::set_query_handler(query_handler handler) {
  std::lock_guard lock{query_handler_mutex_};
  query_handler_ = std::move(handler);
}

void node::on_peer_query(raft::node_id from, peer_query query) {
  std::lock_guard lock{query_handler_mutex_};
  if (!query_handler_)
    return;
  auto respond = [links = links_, from,
                  number = query.query_id](std::string text) {
    if (auto link = links ? links->to(from) : peer_link_actor{})
      caf::anon_send(link,
                     post{{0, peer_query_response{number, std::move(text)}}});
  };
  query_handler_(std::move(query.text), std::move(respond));
}

// Raft group 0 stores the cluster id once it has reached format level 2.
void node::learn_cluster() {
  if (format_.named())
    return learn_recovery();
  if (status(0).level.load() == first_level)
    return;
  auto cluster = cluster_of(store(0));
  if (!cluster || cluster->nil())
    return;
  formats_->set_cluster(*cluster);
  // If the file cannot be written now, the next heartbeat retries.
  write_format(
    [this, id = to_string(*cluster)] { (void)format_.name_cluster(id); });
  learn_recovery();
}

void node::learn_recovery() {
  if (format_.has_recovery_id() || status(0).level.load() < serving_level)
    return;
  const auto id = cluster();
  std::optional<std::string> row;
  try {
    row = rows(0)->get(recovery_id_key(id));
  } catch (const persistence::read_failure&) {
    return; // The next heartbeat retries.
  }
  const auto recovery = row ? domain::parse_uuid(*row) : std::nullopt;
  if (!recovery)
    return;
  formats_->set_recovery(*recovery);
  write_format([this, id, text = *row] {
    (void)format_.name_recovery(to_string(id), text);
  });
}

void node::write_format(std::function<void()> write) {
  if (!links_ || !parts_.env->has_threads())
    return write();
  // The caller owns the peer connections, so it must not wait for the sync.
  const std::lock_guard lock{naming_mutex_};
  if (!naming_.valid() ||
      naming_.wait_for(std::chrono::seconds{0}) == std::future_status::ready)
    naming_ = std::async(std::launch::async, std::move(write));
}

fitness node::own_fitness() const {
  if (log_stats_->monitor.is_stalled(parts_.env->steady_us()))
    return fitness::disk_stalled;
  if (upgrade_->is_among_older_nodes())
    return fitness::among_older_nodes;
  if (lagging_ && !storage_full_)
    return fitness::lagging;
  return fitness_of_disk(storage_full_.load(),
                         log_stats_->monitor.is_slow(parts_.env->steady_us()));
}

std::set<raft::node_id> node::nodes_with(fitness state) const {
  std::set<raft::node_id> out;
  for (const auto& [id, report] : fitness_->all())
    if ((id == self() ? own_fitness() : report.state) == state)
      out.insert(id);
  return out;
}

std::set<raft::node_id> node::stalled_nodes() const {
  return nodes_with(fitness::disk_stalled);
}

std::set<raft::node_id> node::lagging_nodes() const {
  auto out = nodes_with(fitness::lagging);
  // A member that cannot read the level gets no entries, and may not notice.
  for (const auto id : formats_->voters_of(0))
    if (const auto reads = formats_->last_announced_level(id);
        reads != 0 && reads < level())
      out.insert(id);
  return out;
}

std::set<raft::node_id> node::unreachable_peers() const {
  std::set<raft::node_id> out;
  if (links_)
    for (const auto& [id, link] : links_->all())
      if (!links_->is_reachable(id))
        out.insert(id);
  return out;
}

bool node::is_blocked_by_disks() const {
  const auto stalled = stalled_nodes();
  const auto lagging = lagging_nodes();
  if (stalled.empty() && lagging.empty())
    return false;
  const auto unreachable = unreachable_peers();
  for (uint32_t g = 0; g < groups(); ++g) {
    auto voters = formats_->voters_of(g);
    const auto total = voters.size();
    std::erase_if(voters, [&](auto id) { return unreachable.contains(id); });
    const auto reachable = voters.size();
    std::erase_if(voters, [&](auto id) { return stalled.contains(id); });
    // A majority has every committed entry, so lag alone blocks no group.
    if (voters.size() < total)
      std::erase_if(voters, [&](auto id) { return lagging.contains(id); });
    if (voters.size() < std::min(reachable, raft::majority(total)))
      return true;
  }
  return false;
}

std::string node::announce() {
  learn_cluster();
  auto own = formats_->local_announcement();
  own.clocks = {boot_id_, parts_.env->steady_us(), parts_.env->wall_us(), {}};
  for (auto& g : groups_)
    own.clocks.ahead_us.push_back(g->status->clock.reported_ahead_us());
  if (const auto& keys = store(0).payload_key)
    own.payload_keys = keys->ids();
  own.fitness = static_cast<uint32_t>(own_fitness());
  own.election_us = static_cast<uint64_t>(settings_.election_us);
  own.storable_bytes = storable_bytes_;
  if (tenants_)
    own.settings = tenants_->announced();
  return encode(own);
}

void node::tick() {
  const auto now_us = parts_.env->steady_us();
  for (auto& g : groups_)
    g->status->process_stalls.on_progress(now_us, true);
  queries_->tick(now_us);
  int64_t lag_us = 0;
  for (auto& g : groups_)
    lag_us =
      std::max(lag_us, g->lag.observe(g->status->commit.load(),
                                      g->status->leader_commit.load(), now_us));
  lagging_ = lag_us > lag_timeouts_max * settings_.election_us;
  fitness_->set(settings_.self, {own_fitness(), boot_id_});
  for (auto& g : groups_)
    g->status->clock.adjust(*parts_.env);
  std::vector<level_upgrade::raft_group> below;
  for (const auto& g : groups_)
    if (g->status->level < serving_level)
      below.push_back({g->status, g->tenants});
  upgrade_->tick(below, now_us, parts_.warn);
}

format_level node::level() const {
  auto lowest = newest_level;
  for (const auto& g : groups_)
    lowest = std::min(lowest, g->status->level.load());
  return lowest;
}

static fitness_report fitness_of(const announcement& peer,
                                 int64_t own_election_us) {
  const bool votes_earlier =
    peer.election_us != 0 &&
    peer.election_us < static_cast<uint64_t>(own_election_us);
  return {static_cast<fitness>(peer.fitness),
          peer.clocks.boot_id,
          {peer.storable_bytes, !votes_earlier}};
}

bool node::is_new_cluster() const {
  const auto cutoff_us = parts_.env->wall_us() - new_cluster_us;
  const auto is_new = [cutoff_us](const auto& each) {
    const auto applied = applier_state::stored_position(*each->store);
    const auto first_write_at = domain::read_row<uint64_t>(
      *each->store, domain::key::meta(founding::first_write_row));
    return first_write_at ? static_cast<int64_t>(*first_write_at) > cutoff_us
                          : applied && applied->stamp == 0;
  };
  return domain::read_row<uint64_t>(*rows(0),
                                    founding::founded_key(cluster())) &&
         std::all_of(groups_.begin(), groups_.end(), is_new);
}

// Nodes found a cluster if all that they list have empty directories. If
// another cluster counts them as voters, those directories have replaced lost
// ones.
void node::check_claim(raft::node_id from, const cluster_view& theirs) {
  const cluster_view ours{cluster(), formats_->voters_of(0)};
  const bool is_alone = settings_.addresses.size() == 1 &&
                        ours.voters == std::set{self()} &&
                        theirs.voters.contains(self());
  const bool is_claimed = is_alone || (ours.voters.contains(self()) &&
                                       was_founded_without(from, theirs, ours));
  // A restore or a forced recovery leaves the former members on purpose. An
  // emptied member learns of that late, so the result is not final.
  const bool is_suspect =
    is_claimed && format_.recovery_mark().empty() &&
    domain::read_row<uint64_t>(*rows(0), domain::key::meta(versions_from_row))
        .value_or(0) == 0;
  foreign_peers_.set_claimant(from, is_suspect);
  // A stray node with another cluster's directory looks the same, and must not
  // stop an established or a recovered cluster.
  if (!is_suspect || !tenants_ || !(is_alone || is_new_cluster()))
    return;
  if (const auto warning = tenants_->on_claimed_by(from); !warning.empty())
    parts_.warn(warning);
}

void node::on_announcement(raft::node_id from, std::string_view bytes) {
  using verdict = foreign_peers::classification;
  learn_cluster();
  auto peer_announcement = decode_announcement(bytes);
  const auto ours = formats_->local_announcement();
  const bool shares_id = ours.cluster == peer_announcement.cluster;
  const auto result =
    shares_id
      ? foreign_peers_.observe(from, ours.recovery, peer_announcement.recovery)
      : foreign_peers_.observe(from, ours.cluster, peer_announcement.cluster);
  const cluster_view theirs{peer_announcement.cluster,
                            peer_announcement.data.empty()
                              ? std::set<raft::node_id>{}
                              : peer_announcement.data[0].voters};
  if (result == verdict::same_cluster) {
    fitness_->set(from, fitness_of(peer_announcement, settings_.election_us));
    const auto warning =
      tenants_ ? tenants_->on_announcement(from, peer_announcement.settings)
               : std::string{};
    if (!warning.empty())
      parts_.warn(warning);
  } else {
    check_claim(from, theirs);
  }
  peer_clocks_->on_report(from,
                          result == verdict::same_cluster
                            ? std::exchange(peer_announcement.clocks, {})
                            : clock_report{},
                          parts_.env->steady_us());
  if (result == verdict::outnumbered && survivor_ &&
      survivor_->withdraw_for(theirs.id))
    return;
  if (result == verdict::same_cluster)
    formats_->on_announcement(from, std::move(peer_announcement));
  // If its peers have started over, this node may have the last copy of the
  // data.
  else if (result == verdict::outnumbered &&
           !was_founded_without(self(), {cluster(), formats_->voters_of(0)},
                                theirs))
    parts_.fatal(foreign_cluster_error());
  else if (result == verdict::newly_foreign && shares_id)
    parts_.warn("node " + std::to_string(from) +
                " has the same cluster id, but continues another forced "
                "recovery: its messages are ignored, and it ignores those of "
                "this node. Empty the nodes of the recovery that you have "
                "abandoned (docs/backups.md)");
  else if (result == verdict::newly_foreign && settings_.recover_members &&
           format_.joining().former_cluster == to_string(theirs.id))
    parts_.warn("QUEEN_RAFT_RECOVER: node " + std::to_string(from) +
                " of the former cluster is still running, and belongs to "
                "another cluster now. Both clusters may accept writes, which "
                "cannot be merged. Stop one of them (docs/standby.md)");
  else if (result == verdict::newly_foreign)
    parts_.warn("node " + std::to_string(from) +
                " belongs to another cluster: its messages are ignored, and "
                "it ignores those of this node");
  if (!settings_.recover_members || survivor_)
    return;
  const auto own = formats_->local_announcement().data;
  for (uint32_t g = 0; g < own.size() && g < groups(); ++g)
    if (own[g].origin == raft::log_origin::shared && status(g).leader == 0)
      if (const auto checked =
            check_needs_no_second_recovery(voter_statuses(*formats_, g));
          !checked)
        return parts_.fatal(checked.reason());
}

void node::set_peer_reachable(raft::node_id peer, bool reachable) {
  if (reachable) // it may have restarted with another version
    formats_->on_reconnect(peer);
  if (links_)
    links_->set_reachable(peer, reachable);
}

void node::on_peer_connected(raft::node_id peer) {
  formats_->on_reconnect(peer);
  for (auto& g : groups_)
    caf::anon_send(g->tenants, peer_connected{peer});
  if (snapshots_)
    caf::anon_send(snapshots_, snapshot_link_renewed{peer});
}

void node::on_peer_disconnected(raft::node_id peer) {
  formats_->on_disconnect(peer);
  queries_->on_disconnected(peer);
  foreign_peers_.set_claimant(peer, false);
  for (auto& g : groups_)
    caf::anon_send(g->tenants, peer_lost{peer});
}

} // namespace queen::actors
