// What the nodes announce to each other, above all the highest format level
// that each reads. Shared by all Raft groups of the node. Thread-safe.

#pragma once

#include "actors/domain/ids.hpp"
#include "actors/runtime/clock_report.hpp"
#include "config/error.hpp"
#include "persistence/format_level.hpp"
#include "raft/data_status.hpp"
#include "raft/membership.hpp"

#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace queen::actors {

/// Sent to each peer when a connection opens, and with every heartbeat.
struct announcement {
  uint32_t reads = first_level; // the highest level that it reads
  uint32_t holds = 0;           // QUEEN_FORMAT_HOLD before 0.12.0; 0: none
  domain::uuid cluster;         // that its data belongs to; nil: unknown
  std::string version;          // of queend
  clock_report clocks = {};
  std::vector<uint32_t> payload_keys = {}; // ids of the keys that it accepts
  uint32_t fitness = 0; // to lead, as fitness.hpp numbers it; 0: unknown
  std::vector<raft::data_status> data = {}; // by Raft group
  uint64_t election_us = 0; // 0: this and the fields below are not announced
  uint64_t storable_bytes = UINT64_MAX; // see raft::member_limits
  std::string settings = {};            // encoded shared_settings
  domain::uuid recovery = {}; // see recovery_id.hpp; nil: none or unknown
};
std::string encode(const announcement& announced);
/// Never fails. The fields that an earlier release omits keep their defaults,
/// and those that a later one appends are ignored.
announcement decode_announcement(std::string_view bytes);

class format_agreement {
public:
  format_agreement(raft::node_id self, announcement initial)
    : self_(self), announcements_{{self, std::move(initial)}} {}

  announcement local_announcement() const;
  /// Records which cluster this node's data belongs to.
  void set_cluster(const domain::uuid& id);
  void set_recovery(const domain::uuid& id);

  void set_data_status(uint32_t group, raft::data_status status);
  /// What a peer has announced since it last connected; empty if nothing.
  std::optional<raft::data_status> data_status_of(raft::node_id node,
                                                  uint32_t group) const;
  /// Whether the node is no member of the group and has announced no cluster.
  bool is_unnamed_stranger(raft::node_id node, uint32_t group) const;

  void on_announcement(raft::node_id from, announcement announced);
  /// After a reconnect the node may run another version, so its level is
  /// unknown until its next announcement.
  void on_reconnect(raft::node_id node);
  void on_disconnect(raft::node_id node);
  /// Records the current members of a Raft group.
  void set_members(uint32_t group, const raft::members& members);
  std::set<raft::node_id> voters_of(uint32_t group) const;

  /// Check that a node, or every member of a group, reads `level`. Errors:
  /// cluster_version if one does not; timeout if one has not announced its
  /// level, or if a member is not connected.
  result<void> check_node(raft::node_id node, format_level level) const;
  result<void> check_members(uint32_t group, format_level level) const;
  /// What the node announced last, even before a reconnect; 0 if nothing.
  uint32_t last_announced_level(raft::node_id node) const;
  /// The level at which `members` start a new group: the highest that none of
  /// them is known not to read, and at least the serving level.
  format_level founding_level(const raft::members& members) const;
  /// If a connected member cannot follow to the serving level, or is held below
  /// it, says so and what the operator must do.
  std::optional<std::string> describe_older_member() const;
  /// A connected member that does not read `level`.
  std::optional<raft::node_id> member_below(format_level level) const;

  /// Whether all other members of the group have announced that they can
  /// decrypt payloads with this key.
  bool peers_accept_key(uint32_t group, uint32_t key_id) const;
  /// Another member whose last announcement shows that it lacks this key.
  std::optional<raft::node_id> peer_without_key(uint32_t group,
                                                uint32_t key_id) const;
  /// The keys that each other member accepts, its own first. Errors: timeout if
  /// one has not announced them.
  result<std::map<raft::node_id, std::vector<uint32_t>>>
  keys_of_peers(uint32_t group) const;

private:
  bool is_known(raft::node_id node) const;
  std::vector<raft::node_id> connected_members() const;
  result<void> check(raft::node_id node, format_level level) const;

  const raft::node_id self_;
  mutable std::mutex mutex_;
  std::map<raft::node_id, announcement> announcements_;
  std::set<raft::node_id> outdated_; // reconnected since their announcement
  std::set<raft::node_id> connected_;
  std::map<uint32_t, raft::members> members_;
};

} // namespace queen::actors
