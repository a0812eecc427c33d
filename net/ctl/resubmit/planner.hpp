// Turns the history that a restore has undone into the writes to submit again.
// Each change is repeated, left to the worker or timer that will make it again,
// or reported. Clients' writes are repeated before any step, and timers are
// held, so a change is also reported if that order or delay can alter its
// result. Pure: equal histories give equal plans, so a run can resume.

#pragma once

#include "net/sdk/cpp/json_text.hpp"

#include <array>
#include <map>
#include <set>

namespace queen::ctl::resubmit {

/// Holds the progress of a run.
inline constexpr std::string_view progress_namespace = "queen-resubmit";

inline constexpr std::string_view default_tenant =
  "00000000-0000-0000-0000-000000000001";

/// A log index for each Raft group.
using entry_indexes = std::map<std::string, int64_t>;

enum class action_kind : uint8_t {
  cancel_timer,    // one that the restore has brought back
  replace_timer,   // likewise, but a later action needs its message's name
  clear_timer_key, // the history does not show whether a restored timer has it
  configure,
  subscribe,
  push,
  fire_timer, // a restored one-time timer, which may be held
  cancel_job,
  set_timer,
  set_timer_unless_due, // a step will cancel or replace it again
  change_filter
};

/// As the dedup window knows a message: queue, partition and transaction id.
using message_name = std::array<std::string, 3>;

/// An item of the history.
struct change {
  client::json_view operator[](std::string_view name) const {
    return client::json_view{item}[name];
  }

  std::string entry;     // GROUP:INDEX
  std::string item;      // a JSON object
  std::string time = {}; // of the entry
};

struct action {
  action_kind kind = action_kind::push;
  change source;
  /// A push that reuses a transaction id has one suffix, which makes the id
  /// unique. A job's cancellation has those of all pushes under its name.
  std::vector<std::string> suffixes = {};
  /// For a timer: the restored timer whose message has the same name, if any.
  change replaced = {};
  /// For a firing: a client may have changed the restored timer's contents.
  bool is_redeclared = false;
  /// For `clear_timer_key`: the client's timer is still pending at the end of
  /// the history, and nothing has replaced it.
  bool is_last_change = false;
};

/// Whether the action pushes a message, at once or through a timer.
bool adds_message(const action& next);

/// The log does not record whether a cancellation was part of the mistake.
enum class cancellation_policy : uint8_t { repeat, report };

/// A change on which the operator must decide.
struct finding {
  change source;
  std::string_view reason;
};

struct plan {
  std::string cluster;
  cancellation_policy policy = cancellation_policy::repeat;
  std::vector<action> actions;
  std::vector<finding> findings;
  /// Restored timers that a step cancelled or replaced before they fired.
  std::vector<change> timers_ended_by_steps;
  /// The firings of one-time timers that a step will set again.
  std::vector<change> timers_set_by_steps;
  /// Clients' changes of a step's delayed job, whose repeat has another name.
  std::vector<change> renamed_jobs;
  /// Clients' timers that had a dedupId, and are not set again.
  std::vector<change> lost_dedup_ids;
  /// The restored timers that an action or a step ends, by queue and key.
  std::set<std::array<std::string, 2>> ended_timer_keys;
  /// The messages of actions and steps whose ids their senders chose, each with
  /// its entry.
  std::map<message_name, std::string> chosen_ids;
  /// The partitions that the lost history created, or created again.
  std::set<std::array<std::string, 2>> new_partitions;
  /// The first change of each restored key, if a step made it.
  std::vector<change> keys_changed_by_steps;
  /// The number of jobs and timers that clients cancelled, by queue.
  std::map<std::string, size_t> cancellations;
  /// Whether the restore has brought back one of them.
  bool cancels_restored = false;
  /// Whether workers consumed messages in the lost history.
  bool has_steps = false;
  /// Whether the lost history turned on the encryption of all data.
  bool enables_encryption = false;
};

/// Whether the sender chose the `transactionId`, so that others can share it.
bool has_chosen_id(const change& message);

bool is_workflow_timer(const change& timer);

/// Whether a change of this queue option is repeated. Others can wait for the
/// operator, but these decide how the following messages are stored.
bool affects_storage(std::string_view option, client::json_view value);

/// Throws std::invalid_argument if the history cannot be used.
class planner {
public:
  /// Without a tenant, the history must have only the default one.
  /// `restored` has the last restored entries, or is empty if they are unknown.
  /// `mistake` is the only entry, if any, that may be neither restored nor in
  /// the history.
  planner(std::string tenant, entry_indexes restored, std::string mistake,
          cancellation_policy cancellations)
    : tenant_(std::move(tenant)), restored_(std::move(restored)),
      mistake_(std::move(mistake)) {
    plan_.policy = cancellations;
  }

  void add_line(std::string_view text);
  plan finish();

private:
  using name = std::array<std::string, 2>; // such as queue and timer key

  /// What pushes the message of a timer that fired in the lost history.
  enum class firing_source : uint8_t {
    push_action,
    fire_action,
    released_timer
  };

  /// A partition that a repeated step or a released timer will push to.
  struct late_partition {
    std::string firing_id; // of the last message from such a timer
    bool is_reported = false;
  };

  struct key_state {
    bool has_step_value = false; // a step wrote it last
    bool is_reported = false;
  };

  struct timer_state {
    std::optional<action> pending; // what a client has set
    std::string pending_since;     // the entry that set it
    bool changed_by_step = false;
    /// A step's `ensure` kept the timer, but sets it if it has ended by then.
    bool declared_by_step = false;
    /// A client's last `ensure` of the restored one-time timer, if pending.
    std::optional<change> redeclaration;
    /// Whether the timer that the restore brought back, if any, has ended.
    bool original_ended = false;
    /// The lost runs of a restored recurring timer.
    std::vector<change> lost_runs;
    /// The firings of the timer that a step set last.
    std::vector<change> step_firings;
  };

  bool selects(client::json_view line);
  void check_is_lost(const std::string& group, int64_t index) const;
  void add_end_line(client::json_view line);
  void check_start(const std::string& group, int64_t start) const;
  void add_items(client::json_view line, const std::string& entry);
  void add_acks(const std::vector<change>& acked,
                const std::vector<change>& failed);
  void check_sender(const change& source);
  void add_push(const change& message);
  void add_step_push(const change& message, client::json_view acked);
  void check_order(const change& message);
  void report_reused_id(const change& message);
  void add_subscription(const change& group);
  void add_step_key(const change& key);
  /// `has_seek`: the entry's audit event explains its moved cursors.
  void add_event(const change& event, bool has_seek);
  void add_configuration(const change& event);
  void add_job_cancellation(const change& event);
  /// Counts a client's cancellation, and reports it unless it is repeated.
  bool repeats_cancellation(const change& source, bool is_restored);
  void add_client_timer(const change& timer, bool has_fired);
  void add_redeclaration(const change& timer, bool has_fired);
  void add_cancellation(const change& timer);
  void add_step_timer(const change& timer, client::json_view acked);
  firing_source add_firing(const change& timer);
  void report_skipped_runs(const timer_state& state);
  void report_lost_runs(timer_state& state);
  void report(const change& source, std::string_view reason);

  std::string tenant_;
  entry_indexes restored_;
  std::string mistake_; // GROUP:INDEX
  plan plan_;
  bool is_complete_ = false;
  entry_indexes last_entries_;
  entry_indexes export_ends_; // a file may hold several exports
  std::vector<action> timer_cancellations_;
  std::map<name, timer_state> timers_;
  std::set<message_name> pushed_; // by actions
  /// The chosen ids of the messages that steps and timers push again.
  std::set<message_name> pushed_by_steps_, pushed_by_timers_;
  std::set<message_name> reported_ids_;
  /// Leased batches in which one ack has completed several messages, by queue,
  /// partition and consumer group.
  std::set<std::array<std::string, 3>> open_batches_;
  std::set<std::string> queues_of_unknown_senders_;
  /// Restored one-time timers that a client ended. They may fire at startup.
  std::map<message_name, change> ended_timers_;
  std::map<name, std::vector<std::string>> job_suffixes_;
  std::set<name> acked_jobs_;
  std::set<name> lost_jobs_;
  std::map<name, late_partition> late_partitions_;
  std::map<name, key_state> keys_;
};

} // namespace queen::ctl::resubmit
