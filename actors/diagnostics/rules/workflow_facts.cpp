#include "actors/diagnostics/rules/workflow_facts.hpp"

#include "actors/diagnostics/rules/lost_timers.hpp"
#include "actors/diagnostics/rules/stored_json.hpp"
#include "actors/diagnostics/rules/wording.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/domain/tenant_keys.hpp"
#include "actors/protocol/disturbed_runs.hpp"
#include "actors/query/queue_view.hpp"
#include "actors/query/signature.hpp"

#include <set>

namespace queen::actors::diagnostics {

using namespace domain;

namespace {

std::string workflow_of_queue(std::string_view queue) {
  if (!queue.starts_with("wf."))
    return "";
  const auto name = queue.substr(3);
  const bool is_valid =
    name.size() <= 48 && name.find_first_of("_-") != 0 &&
    name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-") ==
      name.npos;
  return is_valid ? std::string{name} : "";
}

/// Returns whether this run is now the one that the summary describes.
bool count_run(run_summary& runs, std::string_view id, time_us since) {
  if (runs.count++ > 0 && runs.since <= since)
    return false;
  runs.id = id;
  runs.since = since;
  return true;
}

/// Counts the run of an index row, and returns the summary for its error.
run_summary& count_by_error(runs_by_error& runs, const std::string& id,
                            const kv_row& row, time_us since) {
  auto error = text_field(row, {"error", "message"});
  count_run(runs, id, since);
  auto& group = runs.groups[signature_of(error)];
  if (count_run(group, id, since))
    group.error = std::move(error);
  return group;
}

/// When the state that an index row records began.
time_us start_of(const kv_row& row) {
  return time_field(row, {"at"}).value_or(row.created_at);
}

class workflow_reader {
public:
  workflow_reader(const persistence::store& store, time_us now,
                  const queue_record& queue)
    : store_(store), now_(now), queue_(queue) {}

  workflow_facts read(const std::string& name,
                      const queries::queue_view& view) {
    out_.name = name;
    read_blocked();
    read_failed();
    read_retrying();
    read_parked();
    read_missed_signals();
    read_stalled();
    read_lost_timers();
    read_schedules();
    read_waiting(view);
    return out_;
  }

  workflow_facts read_without_queue(const std::string& name) {
    out_.name = name;
    out_.has_queue = false;
    read_lost_timers();
    read_schedules();
    return out_;
  }

private:
  static constexpr const char* worker_group = "workflow";
  static constexpr size_t rows_max = 10'000, dead_letters_max = 1'000,
                          sampled_runs = 100;
  static constexpr time_us failure_window_us = 86'400 * second_us;
  static constexpr time_us wait_max_us = 300 * second_us;
  static constexpr time_us retry_max_us = 900 * second_us;

  /// Marks the facts as incomplete once `visited` has reached `limit`.
  bool is_within(size_t visited, size_t limit) {
    out_.complete = out_.complete && visited < limit;
    return visited < limit;
  }

  /// Marks the facts as incomplete if the value cannot be decrypted.
  kv_row decrypted(kv_row row) {
    if (!decrypt_value(row.value, store_.payload_key)) {
      out_.complete = false;
      row.value = "{}";
    }
    return row;
  }

  std::string decrypted_field(kv_row row, const field_path& path) {
    return text_field(decrypted(std::move(row)), path);
  }

  std::optional<kv_row> read_record(const std::string& id) const {
    auto record =
      read_row<kv_row>(store_, key::kv(queue_.tenant, queue_.name, id));
    if (record && !is_live(*record, now_))
      return std::nullopt;
    return record;
  }

  template <class... Names>
  std::string record_field(const std::string& id, Names... path) {
    const auto record = read_record(id);
    return record ? decrypted_field(*record, {std::string{path}...}) : "";
  }

  bool is_open(const std::string& id) {
    const auto status = record_field(id, "status");
    return status == "queued" || status == "running" || status == "blocked";
  }

  bool is_retryable(const std::string& id) {
    return record_field(id, "status") == "failed" &&
           record_field(id, "noRetry").empty() &&
           record_field(id, "parent", "uid").empty();
  }

  /// Visits the live keys with a prefix in one of the workflow's namespaces.
  /// A value that cannot be decrypted reads as `{}`.
  template <class Visit>
  void each_key(const char* suffix, std::string_view section, Visit visit) {
    const auto prefix =
      key::kv(queue_.tenant, queue_.name + suffix, section).str();
    const auto rows = scan_prefix(store_, prefix);
    for (size_t visited = 0; rows->valid() && is_within(visited++, rows_max);
         rows->next())
      if (auto row = stored_row<kv_row>(rows->value()); is_live(row, now_))
        visit(std::string{rows->key().substr(prefix.size())},
              decrypted(std::move(row)));
  }

  void read_blocked() {
    each_key(
      ".index", "blocked/", [&](const std::string& id, const kv_row& row) {
        auto& group = count_by_error(out_.blocked, id, row, row.created_at);
        if (group.id == id)
          group.needs_consent =
            text_field(row, {"error", "code"}) == "ambiguous_key";
      });
    for (auto& [signature, group] : out_.blocked.groups)
      group.uid = record_field(group.id, "uid");
  }

  void read_failed() {
    each_key(
      ".index", "failed/", [&](const std::string& id, const kv_row& row) {
        const bool is_recent = now_ - row.updated_at <= failure_window_us;
        auto& group =
          count_by_error(is_recent ? out_.failed : out_.failed_earlier, id, row,
                         row.created_at);
        if (group.retryable_id.empty() && group.count <= sampled_runs &&
            text_field(row, {"error", "code"}) == "step_failed" &&
            is_retryable(id))
          group.retryable_id = id;
      });
  }

  /// Workers before 0.11.0 do not remove the index rows of retrying and parked
  /// runs, so the record must confirm them.
  std::optional<kv_row> running_record(const std::string& id) {
    const auto stored = read_record(id);
    if (!stored)
      return std::nullopt;
    auto record = decrypted(*stored);
    if (text_field(record, {"status"}) != "running")
      return std::nullopt;
    return record;
  }

  void read_retrying() {
    each_key(".index", "retrying/",
             [&](const std::string& id, const kv_row& row) {
               const auto since = start_of(row);
               if (now_ - since < retry_max_us)
                 return;
               if (const auto record = running_record(id);
                   record &&
                   (!members_with(*record, {"pending"}, "failures").empty() ||
                    !members_with(*record, {"pending"}, "error").empty()))
                 count_by_error(out_.retrying, id, row, since);
             });
  }

  void read_parked() {
    each_key(".index", "parked/",
             [&](const std::string& id, const kv_row& row) {
               const auto since = start_of(row);
               if (now_ - since < wait_max_us)
                 return;
               if (const auto record = running_record(id);
                   record && is_set(*record, {"parked"}))
                 count_run(out_.parked, id, since);
             });
  }

  void read_missed_signals() {
    each_key(".index", "missed/",
             [&](const std::string& id, const kv_row& row) {
               if (count_run(out_.missed_signal, id, start_of(row)))
                 out_.missed_signal.error = text_field(row, {"message"});
             });
  }

  void read_schedules() {
    each_key(
      ".schedules", "", [&](const std::string& name, const kv_row& latest) {
        if (!store_.get(
              key::timer(queue_.tenant, queue_.name, name + "@schedule"))) {
          // These reads share no snapshot, and `unschedule` deletes both rows.
          if (store_.get(
                key::kv(queue_.tenant, queue_.name + ".schedules", name)))
            out_.lost_schedules.push_back(name);
          return;
        }
        const auto stored = read_row<kv_row>(
          store_,
          key::kv(queue_.tenant, queue_.name + ".index", "skipped/" + name));
        if (!stored)
          return;
        const auto row = decrypted(*stored);
        // An older worker starts the next run without removing the row.
        if (const auto run = text_field(row, {"run"});
            text_field(row, {is_set(row, {"latest"}) ? "latest" : "run"}) ==
            text_field(latest, {}))
          out_.skipped_schedules.push_back(
            {name, run,
             static_cast<uint64_t>(number_field(row, {"count"}).value_or(1)),
             start_of(row), !is_open(run)});
      });
  }

  // Newest first, because the runs of old dead letters have mostly ended.
  void read_stalled() {
    std::set<std::string> signalled;
    const auto prefix = key::dead_letters_of(queue_.id);
    const auto end = key::prefix_end(prefix);
    const auto rows = store_.scan(prefix, end);
    rows->seek_for_prev(end);
    for (size_t visited = 0;
         rows->valid() && is_within(visited++, dead_letters_max);
         rows->prev()) {
      const auto row = stored_row<dead_letter_row>(store_, rows->value());
      // The error with which the SDKs reject it. The run itself goes on.
      const bool is_signal = row.error.contains("unknown signal \"");
      auto& seen = is_signal ? signalled : stalled_;
      if (row.group != worker_group || !seen.insert(row.partition_name).second)
        continue;
      const auto status = record_field(row.partition_name, "status");
      auto& runs = is_signal ? out_.unknown_signal : out_.stalled;
      if (status == "completed" || status == "failed" ||
          status == "cancelled" ||
          !count_run(runs, row.partition_name, row.failed_at))
        continue;
      runs.error = excerpt(row.error);
      if (is_signal) {
        out_.signal_partition = row.partition;
        out_.signal_transaction_id = row.transaction_id;
      }
    }
  }

  // A deletion of the queue marks no run, but affects many.
  void sample_runs(std::string_view section, std::set<std::string>& ids) {
    const auto prefix =
      key::kv(queue_.tenant, queue_.name + ".index", section).str();
    size_t limit = sampled_runs, visited = 0;
    for (const auto rows = scan_prefix(store_, prefix);
         rows->valid() && visited < limit; rows->next(), ++visited) {
      if (stored_row<kv_row>(rows->value()).created_at < queue_.created_at)
        limit = rows_max;
      auto id = rows->key().substr(prefix.size());
      if (section == "open/") // the version precedes the id
        id.remove_prefix(id.find('/') + 1);
      ids.emplace(id);
    }
    out_.complete = out_.complete && visited < rows_max;
  }

  // A run has no index row before its first turn.
  void sample_queued_runs(std::set<std::string>& ids) {
    const auto prefix = key::kv(queue_.tenant, queue_.name, "").str();
    size_t limit = sampled_runs, visited = 0;
    for (const auto rows = scan_prefix(store_, prefix);
         rows->valid() && visited < limit; rows->next(), ++visited) {
      const auto row = stored_row<kv_row>(rows->value());
      if (row.updated_at < queue_.created_at)
        limit = rows_max;
      if (row.expires_at == 0 && decrypted_field(row, {"status"}) == "queued")
        ids.emplace(rows->key().substr(prefix.size()));
    }
    out_.complete = out_.complete && visited < rows_max;
  }

  void read_lost_timers() {
    std::set<std::string> ids;
    sample_runs("open/", ids);
    sample_runs("timed/", ids);
    sample_queued_runs(ids);
    const auto prefix = disturbed_runs_prefix(queue_);
    const auto marks = scan_prefix(store_, prefix);
    for (size_t visited = 0; marks->valid() && is_within(visited++, rows_max);
         marks->next())
      ids.emplace(marks->key().substr(prefix.size()));
    for (const auto& id : ids)
      if (const auto record = read_record(id); record && !stalled_.contains(id))
        count_if_lost(id, *record);
  }

  /// The summary has an error unless its run has lost a timer, and a uid if a
  /// resume can replace what it has lost.
  void count_if_lost(const std::string& id, const kv_row& record) {
    auto uid = decrypted_field(record, {"uid"});
    std::string error;
    if (has_lost_timer(store_, queue_, id, record)) {
      if (uid.empty())
        error = "its start message is gone";
    } else if (const auto op = find_lost_child(store_, queue_, id, record);
               !op.empty()) {
      error = "the child of " + op + " has no record and no start message";
      uid.clear();
    } else if (const auto message =
                 find_lost_message(store_, queue_, id, record);
               !message.empty()) {
      error = message + " is gone";
    } else {
      return;
    }
    if (count_run(out_.lost_timer, id, 0)) {
      out_.lost_timer.error = std::move(error);
      out_.lost_timer_uid = uid;
    }
  }

  void read_waiting(const queries::queue_view& view) {
    // Before its first worker, the queue has no consumer group.
    const auto group = view.readers().empty() ? std::string{queue_mode_group}
                                              : std::string{worker_group};
    const auto subscription = view.subscription(group);
    if (!view.readers().empty() && (!subscription || subscription->paused))
      return;
    const bool is_throttled =
      store_.get(key::flow(queue_.id, group)).has_value();
    time_us horizon = now_ - wait_max_us;
    size_t visited = 0;
    const auto visit = [&](const queries::position& position) {
      if (!is_within(visited++, rows_max))
        horizon = INT64_MIN;
      else if (position.pending() > 0)
        count_waiting(position, is_throttled);
    };
    if (view.find_tally(group))
      view.each_pending(group, horizon, visit);
    else
      queries::each_position(store_, now_, queue_, group, subscription, visit,
                             {0, rows_max + 1});
  }

  void count_waiting(const queries::position& position, bool is_throttled) {
    const auto age_us = queries::lag_us(store_, now_, queue_.id, position);
    if (age_us < wait_max_us)
      return;
    const auto& reason = position.cursor.last_error;
    // The reasons with which the SDKs hand a run back.
    const bool is_too_new = reason.contains("the run has version ") ||
                            reason.contains("the run has record format ");
    if (!is_too_new && (position.leased || is_throttled))
      return;
    auto& runs = is_too_new ? out_.unsupported : out_.overdue;
    if (count_run(runs, position.name, now_ - age_us))
      runs.error = excerpt(reason);
  }

  const persistence::store& store_;
  time_us now_;
  const queue_record& queue_;
  workflow_facts out_;
  std::set<std::string> stalled_;
};

} // namespace

std::optional<workflow_facts> read_workflow(const persistence::store& store,
                                            time_us now,
                                            const queue_record& queue,
                                            const queries::queue_view& view) {
  const auto name = workflow_of_queue(queue.name);
  if (name.empty())
    return std::nullopt;
  return workflow_reader{store, now, queue}.read(name, view);
}

std::vector<workflow_facts>
read_workflows_without_queue(const persistence::store& store, time_us now,
                             const uuid& tenant) {
  constexpr size_t namespaces_max = 10'000;
  std::set<std::string> queues;
  const auto rows =
    scan_prefix(store, key::keys_of_tenant(tenant), key::kv_of(tenant, "wf."));
  for (size_t visited = 0; visited < namespaces_max && rows->valid();
       ++visited) {
    uuid owner;
    std::string ns, name;
    require_key(key::parse_kv(rows->key(), owner, ns, name));
    if (!ns.starts_with("wf."))
      break;
    if (ns.ends_with(".index") || ns.ends_with(".schedules"))
      queues.insert(ns.substr(0, ns.rfind('.')));
    else if (!workflow_of_queue(ns).empty())
      queues.insert(ns);
    rows->seek(key::prefix_end(key::kv_of(tenant, ns)));
  }
  std::vector<workflow_facts> out;
  for (const auto& name : queues) {
    const auto workflow = workflow_of_queue(name);
    if (workflow.empty() || queries::queue_named(store, tenant, name))
      continue;
    queue_record absent;
    absent.tenant = tenant;
    absent.name = name;
    absent.created_at = INT64_MAX; // every run predates it
    out.push_back(
      workflow_reader{store, now, absent}.read_without_queue(workflow));
  }
  return out;
}

} // namespace queen::actors::diagnostics
