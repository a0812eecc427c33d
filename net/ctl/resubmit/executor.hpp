// Submits a plan to the restored cluster. Its position is a key that commits
// with the pushes and timers, so a second run repeats none of them.

#pragma once

#include "net/ctl/command_context.hpp"
#include "net/ctl/resubmit/auditor.hpp"
#include "net/ctl/resubmit/planner.hpp"

namespace queen::ctl::resubmit {

class executor {
public:
  executor(command_context& ctx, const plan& planned,
           std::set<std::string> skipped_queues, reporter report);

  /// Returns the number of actions that this run has submitted. Throws
  /// `command_error` at the first one that must not be left out.
  size_t run();
  /// Like `auditor::report_held_timers`, but throws `command_error` unless
  /// `run` has finished this plan.
  void report_held_timers();

private:
  void load_position();
  /// Commits the operations, and advances by `count` actions. Returns the body
  /// of the response if the broker rejects an operation.
  std::optional<std::string> commit(size_t count, std::string_view pushes = {},
                                    std::string_view timers = {});
  void advance();
  void execute(const action& next);
  void push_batch();
  void push_alone(const action& push);
  void configure(const change& event);
  void subscribe(const change& group);
  /// Returns false after reporting that the group's filter cannot be changed.
  bool change_filter(const change& group, client::json_view where);
  void cancel_job(const action& cancellation);
  void cancel_timer(const action& cancellation);
  void clear_timer_key(const action& clearing);
  void fire_timer(const action& firing);
  bool cancel_fired_job(const change& timer);
  std::string txn_suffix(const action& timer, time_us now) const;
  void set_timer(const action& timer);
  /// Like `commit`, for one timer.
  std::optional<std::string> commit_timer(const change& timer, int64_t delay_ms,
                                          std::string_view suffix);
  /// The response's body, or an empty object if there is no such job.
  std::string request_job(std::string method, const change& source,
                          const std::string& name);

  command_context& ctx_;
  const plan& plan_;
  const std::set<std::string> skipped_queues_;
  reporter report_;
  auditor auditor_;
  /// For each timer that this run has cancelled: whether it had fired by then.
  std::map<std::string, bool> has_fired_;
  time_us last_timer_set_at_ = 0; // by this run
  std::string fingerprint_;
  size_t position_ = 0; // of the next action
  int64_t version_ = 0; // of the key that holds the position
};

} // namespace queen::ctl::resubmit
