// Keeps a node with wrong settings from starting a second copy of a tenant. A
// tenant lives in the Raft group that has its data, or else where a majority of
// the voters places it. Shared by all Raft groups of the node. Thread-safe.

#pragma once

#include "actors/protocol/format_agreement.hpp"
#include "actors/protocol/group_status.hpp"
#include "actors/protocol/shared_settings.hpp"
#include "persistence/store/store.hpp"

#include <atomic>
#include <map>
#include <memory>
#include <mutex>

namespace queen::actors {

/// Whether the tenant has a queue, key or timer in the store.
bool has_tenant_data(const persistence::store& store,
                     const domain::uuid& tenant);

/// Rejections have the code `timeout`, which nodes and clients of every version
/// take for a temporary failure with an unknown outcome.
class tenant_guard {
public:
  /// This node's replica of a Raft group.
  struct replica {
    std::shared_ptr<const persistence::store> store;
    std::shared_ptr<const group_status> status;
    raft::index_t last_index_at_boot = 0;
  };

  tenant_guard(raft::node_id self, shared_settings own,
               std::vector<replica> replicas,
               std::shared_ptr<const format_agreement> members);

  const tenant_placement& placement() const { return own_.placement; }
  const std::string& announced() const { return announced_; }
  /// Returns a warning if the peer's settings are new and differ from this
  /// node's; otherwise an empty string.
  std::string on_announcement(raft::node_id peer, const std::string& bytes);
  /// Records a tenant that this node's settings take away from its data.
  void add_stranded(const domain::uuid& tenant);
  /// Records that this node has founded a cluster although it is a voter in
  /// that of `peer`. It then serves no tenant. Returns a warning the first
  /// time.
  std::string on_claimed_by(raft::node_id peer);

  /// For the leader of `group`: whether to execute a request that `origin`
  /// received. Reads the stores for a tenant's first request.
  result<void> check_request(const domain::uuid& tenant, uint32_t group,
                             raft::node_id origin);
  /// Whether this node may answer from its own replica. Reads no store.
  result<void> check_local_read(const domain::uuid& tenant) const;
  /// Fails if other nodes serve clients that this node cannot. Reads no store.
  result<void> check_health() const;

private:
  /// The cache starts over at this size.
  static constexpr size_t confirmed_max = 65536;

  struct peer_settings {
    std::string bytes;
    std::optional<shared_settings> decoded;
  };

  result<void> check_unclaimed() const;
  result<void> locate(const domain::uuid& tenant, uint32_t group,
                      bool voters_agree) const;
  // These need the mutex.
  voter_settings voters_of(uint32_t group) const;
  result<void> check_origin(raft::node_id origin) const;
  result<void> check_own_placement(const domain::uuid& tenant) const;

  const raft::node_id self_;
  const shared_settings own_;
  const std::string announced_;
  const std::vector<replica> replicas_;
  const std::shared_ptr<const format_agreement> members_;
  std::atomic<bool> all_equal_{true};
  std::atomic<raft::node_id> claimed_by_{0};
  mutable std::mutex mutex_;
  std::map<raft::node_id, peer_settings> nodes_; // includes this one
  uint64_t generation_ = 0;                      // counts changes of `nodes_`
  std::map<domain::uuid, uint32_t> confirmed_;   // groups, in this generation
  std::vector<domain::uuid> stranded_;
};

} // namespace queen::actors
