#include "actors/diagnostics/rules/workflow_facts.hpp"

#include "actors/diagnostics/rules/lost_timers.hpp"
#include "actors/diagnostics/rules/stored_json.hpp"
#include "actors/diagnostics/rules/wording.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/disturbed_runs.hpp"
#include "actors/query/queue_view.hpp"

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

class workflow_reader {
public:
  workflow_reader(const persistence::store& store, time_us now,
                  const queue_record& queue)
    : store_(store), now_(now), queue_(queue) {}

  workflow_facts read(const std::string& name,
                      const queries::queue_view& view) {
    out_.name = name;
    out_.blocked = read_index("blocked/", 0);
    out_.failed = read_index("failed/", now_ - failure_window_us);
    out_.failed_earlier = read_index("failed/", 0, now_ - failure_window_us);
    if (out_.blocked.count > 0)
      out_.blocked_uid = record_field(out_.blocked.id, "uid");
    read_stalled();
    read_lost_timers();
    read_waiting(view);
    return out_;
  }

private:
  static constexpr const char* worker_group = "workflow";
  static constexpr size_t rows_max = 10'000, dead_letters_max = 1'000,
                          sampled_runs = 100;
  static constexpr time_us failure_window_us = 86'400 * second_us;
  static constexpr time_us wait_max_us = 300 * second_us;

  /// Marks the facts as incomplete once `visited` has reached `limit`.
  bool is_within(size_t visited, size_t limit) {
    out_.complete = out_.complete && visited < limit;
    return visited < limit;
  }

  /// Marks the facts as incomplete if the value cannot be decrypted.
  std::string decrypted_field(kv_row row, const field_path& path) {
    if (decrypt_value(row.value, store_.payload_key))
      return text_field(row, path);
    out_.complete = false;
    return {};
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

  bool is_retryable(const std::string& id) {
    return record_field(id, "status") == "failed" &&
           record_field(id, "noRetry").empty() &&
           record_field(id, "parent", "uid").empty();
  }

  run_summary read_index(std::string_view section, time_us from,
                         time_us until = INT64_MAX) {
    run_summary runs;
    size_t candidates = 0;
    const std::string prefix =
      key::kv(queue_.tenant, queue_.name + ".index", section).str();
    const auto rows = scan_prefix(store_, prefix);
    for (size_t visited = 0; rows->valid() && is_within(visited++, rows_max);
         rows->next()) {
      const auto row = stored_row<kv_row>(rows->value());
      if (!is_live(row, now_) || row.updated_at < from ||
          row.updated_at >= until)
        continue;
      const std::string id{rows->key().substr(prefix.size())};
      if (runs.retryable_id.empty() &&
          decrypted_field(row, {"error", "code"}) == "step_failed" &&
          candidates++ < sampled_runs && is_retryable(id))
        runs.retryable_id = id;
      if (count_run(runs, id, row.created_at))
        runs.error = decrypted_field(row, {"error", "message"});
    }
    return runs;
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
      const auto row = stored_row<dead_letter_row>(rows->value());
      // The error with which the SDKs reject it. The run itself goes on.
      const bool is_signal =
        row.error.find("unknown signal \"") != std::string::npos;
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

  // A deletion of the queue or a seek marks no run, but affects many.
  std::set<std::string> sample_open_runs() {
    std::set<std::string> ids;
    const auto prefix =
      key::kv(queue_.tenant, queue_.name + ".index", "open/").str();
    size_t limit = sampled_runs;
    for (const auto rows = scan_prefix(store_, prefix);
         rows->valid() && ids.size() < limit; rows->next()) {
      if (stored_row<kv_row>(rows->value()).created_at < queue_.created_at)
        limit = rows_max;
      const auto version_and_id = rows->key().substr(prefix.size());
      ids.emplace(version_and_id.substr(version_and_id.find('/') + 1));
    }
    out_.complete = out_.complete && ids.size() < rows_max;
    return ids;
  }

  void read_lost_timers() {
    auto ids = sample_open_runs();
    const auto prefix = disturbed_runs_prefix(queue_);
    const auto marks = scan_prefix(store_, prefix);
    for (size_t visited = 0; marks->valid() && is_within(visited++, rows_max);
         marks->next())
      ids.emplace(marks->key().substr(prefix.size()));
    for (const auto& id : ids) {
      const auto record = read_record(id);
      if (record && !stalled_.contains(id) &&
          !decrypted_field(*record, {"uid"}).empty() &&
          has_lost_timer(store_, queue_, id, *record) &&
          count_run(out_.lost_timer, id, 0))
        out_.lost_timer_uid = decrypted_field(*record, {"uid"});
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
    const bool is_too_new =
      reason.find("the run has version ") != reason.npos ||
      reason.find("the run has record format ") != reason.npos;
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

} // namespace queen::actors::diagnostics
