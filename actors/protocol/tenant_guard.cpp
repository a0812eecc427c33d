#include "actors/protocol/tenant_guard.hpp"

#include "actors/domain/rows.hpp"
#include "actors/domain/tenant_keys.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace queen::actors {

namespace {

error disputed_placement(const domain::uuid& tenant, uint32_t group) {
  return {errc::timeout,
          fmt::format("this node places tenant {} in Raft group {}, but other "
                      "nodes do not; make QUEEN_TENANT_GROUPS the same on "
                      "every node",
                      to_string(tenant), group)};
}

} // namespace

bool has_tenant_data(const persistence::store& store,
                     const domain::uuid& tenant) {
  const auto has_rows = [&](const std::string& prefix) {
    const auto end = domain::key::prefix_end(prefix);
    const auto rows = store.scan(prefix, end);
    rows->seek(prefix);
    return rows->valid();
  };
  return has_rows(domain::key::queues_of(tenant)) ||
         has_rows(domain::key::keys_of_tenant(tenant)) ||
         has_rows(domain::key::timers_of_tenant(tenant));
}

tenant_guard::tenant_guard(raft::node_id self, shared_settings own,
                           std::vector<replica> replicas,
                           std::shared_ptr<const format_agreement> members)
  : self_(self), own_(std::move(own)), announced_(encode(own_)),
    replicas_(std::move(replicas)), members_(std::move(members)) {
  nodes_[self_] = {announced_, own_};
}

std::string tenant_guard::on_announcement(raft::node_id peer,
                                          const std::string& bytes) {
  const std::lock_guard lock{mutex_};
  if (const auto known = nodes_.find(peer);
      known != nodes_.end() && known->second.bytes == bytes)
    return {};
  const auto settings = decode_shared_settings(bytes);
  nodes_[peer] = {bytes, settings};
  ++generation_;
  confirmed_.clear();
  all_equal_ = std::all_of(nodes_.begin(), nodes_.end(), [&](const auto& node) {
    return !node.second.decoded || *node.second.decoded == own_;
  });
  if (!settings || *settings == own_)
    return {};
  return fmt::format("node {} and this node differ in settings that must be "
                     "the same on every node: {}",
                     peer,
                     fmt::join(differing_settings(own_, *settings), ", "));
}

void tenant_guard::add_stranded(const domain::uuid& tenant) {
  const std::lock_guard lock{mutex_};
  stranded_.push_back(tenant);
}

std::string tenant_guard::on_claimed_by(raft::node_id peer) {
  raft::node_id none = 0;
  if (!claimed_by_.compare_exchange_strong(none, peer))
    return {};
  return check_unclaimed().reason().detail;
}

result<void> tenant_guard::check_unclaimed() const {
  const auto peer = claimed_by_.load();
  if (peer == 0)
    return {};
  return error{
    errc::timeout,
    fmt::format(
      "this node serves no tenant, because it has founded a new cluster "
      "although it is a voter in the cluster of node {}. If it has lost its "
      "disk, let it rejoin, or let the standby take over. If the other cluster "
      "is obsolete, stop its nodes and restart this one (docs/backups.md)",
      peer)};
}

voter_settings tenant_guard::voters_of(uint32_t group) const {
  voter_settings voters;
  for (const auto id : members_->voters_of(group)) {
    const auto node = nodes_.find(id);
    if (node == nodes_.end())
      ++voters.unheard;
    else if (const auto& settings = node->second.decoded)
      voters.known.push_back(&*settings);
  }
  return voters;
}

result<void> tenant_guard::check_origin(raft::node_id origin) const {
  const auto node = nodes_.find(origin);
  if (all_equal_ || node == nodes_.end())
    return {};
  const auto& settings = node->second.decoded;
  const auto lacked =
    settings ? voters_of(0).lacked_by(*settings) : std::string_view{};
  if (lacked.empty())
    return {};
  return error{errc::timeout,
               fmt::format("node {} serves no tenant, because its {} differs "
                           "from that of most nodes; correct it and restart "
                           "the node",
                           origin, lacked)};
}

result<void>
tenant_guard::check_own_placement(const domain::uuid& tenant) const {
  const auto group = placement().group_of(tenant);
  if (voters_of(group).contradict(tenant, group))
    return disputed_placement(tenant, group);
  return {};
}

result<void> tenant_guard::check_request(const domain::uuid& tenant,
                                         uint32_t group, raft::node_id origin) {
  TRY(check_unclaimed());
  if (replicas_.size() == 1 && all_equal_)
    return {};
  std::unique_lock lock{mutex_};
  TRY(check_origin(origin));
  if (const auto known = confirmed_.find(tenant);
      known != confirmed_.end() && known->second == group)
    return {};
  const auto generation = generation_;
  const bool voters_agree = voters_of(group).agree_on(tenant, group);
  lock.unlock();
  TRY(locate(tenant, group, voters_agree));
  lock.lock();
  if (confirmed_.size() >= confirmed_max)
    confirmed_.clear();
  if (generation == generation_)
    confirmed_[tenant] = group;
  return {};
}

// Earlier versions may have left a tenant's data in several groups. The voters
// then decide, as they do for a new tenant.
result<void> tenant_guard::locate(const domain::uuid& tenant, uint32_t group,
                                  bool voters_agree) const {
  const bool is_here = has_tenant_data(*replicas_.at(group).store, tenant);
  if (is_here && voters_agree)
    return {};
  for (uint32_t other = 0; other < replicas_.size(); ++other) {
    if (other == group)
      continue;
    const auto& [store, status, last_index_at_boot] = replicas_[other];
    if (!status->caught_up && status->applied < last_index_at_boot)
      return error{errc::retry,
                   fmt::format("Raft group {} may have data of this tenant, "
                               "and is still replaying its log",
                               other)};
    if (has_tenant_data(*store, tenant))
      return error{
        errc::timeout,
        fmt::format("tenant {0} has data in Raft group {1}, but this node "
                    "places it in group {2}; list {0}={1} in "
                    "QUEEN_TENANT_GROUPS on every node",
                    to_string(tenant), other, group)};
  }
  if (is_here || voters_agree)
    return {};
  return disputed_placement(tenant, group);
}

result<void> tenant_guard::check_local_read(const domain::uuid& tenant) const {
  TRY(check_unclaimed());
  if (all_equal_)
    return {};
  const std::lock_guard lock{mutex_};
  TRY(check_origin(self_));
  return check_own_placement(tenant);
}

// A pin for a tenant without data leaves the node healthy, so that a rolling
// restart can add one.
result<void> tenant_guard::check_health() const {
  TRY(check_unclaimed());
  const std::lock_guard lock{mutex_};
  for (const auto& tenant : stranded_)
    if (!check_own_placement(tenant))
      return error{errc::timeout,
                   "QUEEN_TENANT_GROUPS differs from that of most nodes, and "
                   "takes a tenant away from its data; the log names it"};
  return check_origin(self_);
}

} // namespace queen::actors
