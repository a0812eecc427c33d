#include "actors/protocol/format_agreement.hpp"

#include "actors/domain/field_codec.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::actors {

template <class Codec>
void describe(Codec& field, announcement& value) {
  field(value.reads);
  field(value.holds);
  field(value.cluster);
  field(value.version);
}

template <class Codec>
void describe(Codec& field, clock_report& value) {
  field(value.boot_id);
  field(value.steady_us);
  field(value.wall_us);
  field(value.ahead_us);
}

namespace {

struct encoded_data_status {
  uint64_t origin = 0, term = 0, index = 0;
  std::vector<uint64_t> voters;
};

template <class Codec>
void describe(Codec& field, encoded_data_status& value) {
  field(value.origin);
  field(value.term);
  field(value.index);
  field(value.voters);
}

} // namespace

std::string encode(const announcement& announced) {
  domain::field_writer out;
  out(announced);
  out(announced.clocks);
  out(announced.payload_keys);
  out(announced.fitness);
  std::vector<encoded_data_status> data;
  data.reserve(announced.data.size());
  for (const auto& [origin, end, voters] : announced.data)
    data.push_back({static_cast<uint64_t>(origin),
                    end.term,
                    end.index,
                    {voters.begin(), voters.end()}});
  out(data);
  out(announced.election_us);
  out(announced.storable_bytes);
  out(announced.settings);
  out(announced.recovery);
  return out.done();
}

announcement decode_announcement(std::string_view bytes) {
  domain::field_reader in{bytes};
  announcement out;
  in(out);
  const auto read_if_present = [&in]<class Field>(Field& field) {
    Field value{};
    in(value);
    if (in.good())
      field = std::move(value);
  };
  std::vector<encoded_data_status> data;
  read_if_present(out.clocks);
  read_if_present(out.payload_keys);
  read_if_present(out.fitness);
  read_if_present(data);
  read_if_present(out.election_us);
  read_if_present(out.storable_bytes);
  read_if_present(out.settings);
  read_if_present(out.recovery);
  for (const auto& [origin, term, index, voters] : data)
    out.data.push_back({raft::origin_from(origin),
                        {term, index},
                        {voters.begin(), voters.end()}});
  out.reads = std::max<uint32_t>(out.reads, first_level);
  return out;
}

announcement format_agreement::local_announcement() const {
  std::lock_guard lock{mutex_};
  return announcements_.at(self_);
}

void format_agreement::set_cluster(const domain::uuid& id) {
  std::lock_guard lock{mutex_};
  announcements_.at(self_).cluster = id;
}

void format_agreement::set_recovery(const domain::uuid& id) {
  const std::lock_guard lock{mutex_};
  announcements_.at(self_).recovery = id;
}

void format_agreement::set_data_status(uint32_t group,
                                       raft::data_status status) {
  const std::lock_guard lock{mutex_};
  auto& data = announcements_.at(self_).data;
  data.resize(std::max<size_t>(data.size(), size_t{group} + 1));
  data[group] = std::move(status);
}

std::optional<raft::data_status>
format_agreement::data_status_of(raft::node_id node, uint32_t group) const {
  const std::lock_guard lock{mutex_};
  if (!is_known(node))
    return std::nullopt;
  const auto& data = announcements_.at(node).data;
  return group < data.size() ? data[group] : raft::data_status{};
}

bool format_agreement::is_unnamed_stranger(raft::node_id node,
                                           uint32_t group) const {
  const std::lock_guard lock{mutex_};
  const auto members = members_.find(group);
  if (members != members_.end() && members->second.contains(node))
    return false;
  const auto announced = announcements_.find(node);
  return announced == announcements_.end() || announced->second.cluster.nil();
}

void format_agreement::on_announcement(raft::node_id from,
                                       announcement announced) {
  std::lock_guard lock{mutex_};
  if (from != self_)
    announcements_[from] = std::move(announced);
  outdated_.erase(from);
  connected_.insert(from);
}

void format_agreement::on_disconnect(raft::node_id node) {
  const std::lock_guard lock{mutex_};
  connected_.erase(node);
}

void format_agreement::on_reconnect(raft::node_id node) {
  std::lock_guard lock{mutex_};
  if (node != self_)
    outdated_.insert(node);
}

bool format_agreement::is_known(raft::node_id node) const {
  return announcements_.contains(node) && !outdated_.contains(node);
}

void format_agreement::set_members(uint32_t group,
                                   const raft::members& members) {
  std::lock_guard lock{mutex_};
  members_[group] = members;
}

std::set<raft::node_id> format_agreement::voters_of(uint32_t group) const {
  const std::lock_guard lock{mutex_};
  const auto members = members_.find(group);
  return members == members_.end() ? std::set<raft::node_id>{}
                                   : raft::voters_of(members->second);
}

result<void> format_agreement::check(raft::node_id node,
                                     format_level level) const {
  if (level <= first_level)
    return {};
  auto failure = [&](errc code, const std::string& reason) {
    return error{code, "this needs format level " + std::to_string(level) +
                         ", and node " + std::to_string(node) + reason};
  };
  if (!is_known(node))
    return failure(errc::timeout, " has not announced its format level yet");
  if (auto reads = announcements_.at(node).reads; reads < level)
    return failure(errc::cluster_version,
                   " reads up to level " + std::to_string(reads));
  return {};
}

result<void> format_agreement::check_node(raft::node_id node,
                                          format_level level) const {
  std::lock_guard lock{mutex_};
  return check(node, level);
}

result<void> format_agreement::check_members(uint32_t group,
                                             format_level level) const {
  std::lock_guard lock{mutex_};
  if (auto local = check(self_, level); !local)
    return local;
  // A definite rejection takes precedence over a member whose level is unknown.
  result<void> unknown;
  if (auto members = members_.find(group); members != members_.end())
    for (auto& [id, member] : members->second) {
      if (auto remote = check(id, level); !remote && is_known(id))
        return remote;
      else if (!remote && unknown)
        unknown = remote;
      // It may be restarting with another version.
      else if (unknown && id != self_ && !connected_.contains(id))
        unknown = error{errc::timeout,
                        fmt::format("format level {} needs every member, and "
                                    "node {} is not connected",
                                    unsigned{level}, id)};
    }
  return unknown;
}

uint32_t format_agreement::last_announced_level(raft::node_id node) const {
  const std::lock_guard lock{mutex_};
  const auto found = announcements_.find(node);
  return found == announcements_.end() ? 0 : found->second.reads;
}

format_level
format_agreement::founding_level(const raft::members& members) const {
  const std::lock_guard lock{mutex_};
  auto level = announcements_.at(self_).reads;
  for (const auto& [id, announced] : announcements_)
    if (members.contains(id))
      level = std::min(level, announced.reads);
  return std::max(static_cast<format_level>(level), serving_level);
}

std::vector<raft::node_id> format_agreement::connected_members() const {
  std::vector<raft::node_id> out;
  for (const auto id : connected_)
    if (std::ranges::any_of(members_, [id](const auto& group) {
          return group.second.contains(id);
        }))
      out.push_back(id);
  return out;
}

std::optional<raft::node_id>
format_agreement::member_below(format_level level) const {
  const std::lock_guard lock{mutex_};
  for (const auto id : connected_members())
    if (announcements_.at(id).reads < level)
      return id;
  return std::nullopt;
}

std::optional<std::string> format_agreement::describe_older_member() const {
  const std::lock_guard lock{mutex_};
  for (const auto id : connected_members()) {
    const auto& peer = announcements_.at(id);
    if (peer.reads < serving_level)
      return fmt::format(
        "node {} runs a release before {}, from which there is no rolling "
        "upgrade: start the former program on this node again and upgrade "
        "through {}, or stop all nodes and upgrade them together",
        id, version_reading(serving_level), version_reading(serving_level));
    if (peer.holds != 0 && peer.holds < serving_level)
      return fmt::format("node {} holds the cluster at format level {}: remove "
                         "QUEEN_FORMAT_HOLD from that node, and restart it",
                         id, peer.holds);
  }
  return std::nullopt;
}

result<std::map<raft::node_id, std::vector<uint32_t>>>
format_agreement::keys_of_peers(uint32_t group) const {
  const std::lock_guard lock{mutex_};
  std::map<raft::node_id, std::vector<uint32_t>> out;
  const auto members = members_.find(group);
  if (members == members_.end())
    return out;
  for (const auto& [id, member] : members->second) {
    if (!is_known(id))
      return error{errc::timeout, "node " + std::to_string(id) +
                                    " has not announced its keys yet"};
    if (id != self_)
      out[id] = announcements_.at(id).payload_keys;
  }
  return out;
}

std::optional<raft::node_id>
format_agreement::peer_without_key(uint32_t group, uint32_t key_id) const {
  const std::lock_guard lock{mutex_};
  const auto members = members_.find(group);
  if (members == members_.end())
    return std::nullopt;
  for (const auto& [id, member] : members->second) {
    if (id == self_ || !is_known(id))
      continue;
    if (!std::ranges::contains(announcements_.at(id).payload_keys, key_id))
      return id;
  }
  return std::nullopt;
}

bool format_agreement::peers_accept_key(uint32_t group, uint32_t key_id) const {
  const std::lock_guard lock{mutex_};
  const auto members = members_.find(group);
  if (members == members_.end())
    return true;
  return std::all_of(
    members->second.begin(), members->second.end(), [&](const auto& member) {
      if (member.first == self_)
        return true;
      if (!is_known(member.first))
        return false;
      const auto& keys = announcements_.at(member.first).payload_keys;
      return std::ranges::contains(keys, key_id);
    });
}

} // namespace queen::actors
