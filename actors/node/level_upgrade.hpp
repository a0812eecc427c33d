// Brings a node with old data to the format level at which it serves. A leader
// of this release raises the level itself (leader_entries.hpp), and a leader of
// the previous one is asked to. Beside older members the node changes nothing,
// so that its former program can still be started. Thread-safe.

#pragma once

#include "actors/protocol/group_context.hpp"
#include "persistence/directory_format.hpp"

#include <span>

namespace queen::actors {

class level_upgrade : public std::enable_shared_from_this<level_upgrade> {
public:
  struct raft_group {
    std::shared_ptr<const group_status> status;
    tenant_group_handle tenants;
  };
  using logger = std::function<void(const std::string&)>;

  /// `directory` must outlive the calls to this object.
  level_upgrade(const persistence::directory_format& directory,
                std::shared_ptr<const format_agreement> formats)
    : directory_(directory), formats_(std::move(formats)) {}

  /// Whether a raise would end the use of this data with an older member's
  /// release, which the operator may not intend.
  bool is_among_older_nodes() const { return older_member().has_value(); }
  /// Why the level does not rise by itself, and what the operator must do.
  std::optional<std::string> obstacle() const;
  /// Call several times per second with the groups below the serving level.
  /// Logs each new obstacle, and each member that a raise has left behind.
  void tick(std::span<const raft_group> groups, int64_t steady_us,
            const logger& warn);

private:
  std::optional<std::string> older_member() const;
  void ask_leader(const raft_group& group);
  void on_leader_reply(const domain::reply& reply);

  const persistence::directory_format& directory_;
  const std::shared_ptr<const format_agreement> formats_;
  mutable std::mutex mutex_; // guards the fields below
  size_t open_requests_ = 0;
  int64_t ask_at_us_ = 0;
  std::optional<std::string> refusal_, logged_;
};

} // namespace queen::actors
