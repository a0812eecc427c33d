// Compares a plan with the restored cluster, and reports what a resubmission
// cannot repair. It submits no action of the plan.

#pragma once

#include "net/ctl/command_context.hpp"
#include "net/ctl/resubmit/planner.hpp"

#include <functional>

namespace queen::ctl::resubmit {

/// Tells the operator about a change that needs a decision.
using reporter = std::function<void(const change&, std::string_view reason)>;

/// The `check_` functions throw `command_error` if nothing may be submitted.
class auditor {
public:
  auditor(command_context& ctx, const plan& planned,
          std::set<std::string> skipped_queues, reporter report);

  /// Whether this action would add a message to a queue that is skipped.
  bool is_skipped(size_t index) const;

  void check_encryption();
  /// Throws if the cluster still has the original of a message of the plan.
  void check_messages_are_lost();

  /// Reports a group whose start depended on a queue that differs from the
  /// restored one. Returns false if the group must not be created.
  bool review_subscription(const change& group);

  /// `position` is that of the next action to be submitted.
  void report_skipped_queues(size_t position);
  void report_skipped_timers(size_t position);
  void report_timers_ended_by_steps();
  void report_expiring_keys();
  void report_expired_messages();
  void report_colliding_timers();
  void report_lost_dedup_ids();
  /// `last_set_at` is when this run set its last timer.
  void report_overtaken_timers(time_us last_set_at);
  /// Reports the restored timers that a repeated step has yet to end, and the
  /// timers that such a step may have cancelled too early.
  void report_held_timers();

private:
  void report_renamed_jobs();
  /// `messages` were pushed after a deletion, and `partition` would have their
  /// originals. It was restored with the offsets from `start` to `end`.
  void report_retries(const change& partition,
                      const std::vector<const change*>& messages, int64_t start,
                      int64_t end);

  command_context& ctx_;
  const plan& plan_;
  const std::set<std::string> skipped_queues_;
  reporter report_;
};

} // namespace queen::ctl::resubmit
