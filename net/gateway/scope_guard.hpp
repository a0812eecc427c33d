// Runs the scope check for the commands of scoped tokens. Most checks finish at
// once. One that needs many reads runs on the read executor, and one that meets
// an unknown id in a cluster is repeated after this node has caught up with the
// leader. Belongs to one io thread.

#pragma once

#include "net/api/node_task.hpp"
#include "net/gateway/command_scope.hpp"
#include "net/gateway/io_port.hpp"
#include "net/gateway/read_executor.hpp"

#include <map>

namespace queen::net {

class scope_guard {
public:
  using time_point = std::chrono::steady_clock::time_point;
  /// Submits a command from this thread and reports its reply on it.
  using submitter =
    std::function<void(command_ptr, std::function<void(const domain::reply&)>)>;

  struct request {
    domain::token_scope scope;
    parsed_command command;
    uint32_t group = 0;                // the tenant's Raft group
    format_level level = newest_level; // of that group
  };
  /// The command to execute, or why it is rejected.
  using decision = result<parsed_command>;

  /// `port` must be closed before this object is destroyed.
  scope_guard(const actors::node& node, read_executor& executor,
              std::shared_ptr<io_port> port, submitter submit)
    : node_(node), executor_(executor), port_(std::move(port)),
      submit_(std::move(submit)) {}

  /// Empty if the decision needs `decide_later`.
  std::optional<decision> try_decide(const request& subject) const;
  /// Calls `on_decision` once, unless `clear` comes first.
  void decide_later(request subject, time_point deadline,
                    std::function<void(decision)> on_decision);

  /// Enforces deadlines and resumes the checks for which the node has caught
  /// up.
  void tick(time_point now);
  bool empty() const { return checks_.empty(); }
  void clear();

private:
  struct pending_check {
    request subject;
    time_point deadline;
    std::function<void(decision)> on_decision;
    read_executor::cancel_flag cancelled;
    bool asked_leader = false;
    std::optional<uint64_t> awaited_index = std::nullopt;
  };

  bool may_lag(uint32_t group) const;
  void read(uint64_t id);
  void on_read(uint64_t id, const result<scoped_command>& outcome);
  void on_leader_reply(uint64_t id, const domain::reply& reply);
  void resume_if_caught_up(uint64_t id);
  void finish(uint64_t id, decision outcome);

  const actors::node& node_;
  read_executor& executor_;
  std::shared_ptr<io_port> port_;
  submitter submit_;
  std::map<uint64_t, pending_check> checks_;
  uint64_t last_id_ = 0;
};

} // namespace queen::net
