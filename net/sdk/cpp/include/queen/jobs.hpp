// The jobs of an unordered queue. A job's name is
// `<partition>/<transaction id>`.

#pragma once

#include "types.hpp"

#include <memory>

namespace queen::sdk {

/// Times are ISO 8601. Text that does not apply is empty.
struct job_progress {
  /// "scheduled", "waiting", "running", "retrying", "completed", "dead",
  /// "cancelled" or "skipped".
  std::string status;
  int64_t attempts = 0;
  /// Spent retries, which count against the queue's `retry_limit`.
  int64_t retry_count = 0;
  std::string error;
  std::string next_attempt_at;
  std::string finished_at;
  std::string worker;
};

/// Its own progress is that of the group that decides its status.
struct job_info : job_progress {
  std::string name;
  /// As the producer named it.
  std::string partition;
  std::string transaction_id;
  std::string created_at;
  /// Absent if the node lacks the encryption key.
  std::optional<std::string> data;
  header_map headers;
  std::map<std::string, job_progress> groups;
};

struct job_cancellation {
  bool changed = false;
  /// "cancelled", or how the job had already ended.
  std::string status;
};

/// An empty filter selects everything.
struct job_list_options {
  std::string status = {};
  std::string group = {};
  /// As the producer named it.
  std::string partition = {};
  int limit = 100;
  /// The `next_after` of the previous page.
  std::string after = {};
};

/// An absent filter selects everything.
struct job_filter {
  /// "scheduled", "waiting", "running" or "retrying".
  std::optional<std::string> status = std::nullopt;
  /// As the producer named it.
  std::optional<std::string> partition = std::nullopt;
};

struct job_page {
  std::vector<job_info> jobs;
  /// By status, for the selected group and partition.
  std::map<std::string, int64_t> counts;
  bool approximate = false;
  /// Empty on the last page. Earlier pages may be short or empty.
  std::string next_after;
};

/// One job, from `client::job`. Any thread may use it.
class job_handle {
public:
  /// Nothing if there is no such job, or it has been erased.
  std::optional<job_info> status() const;
  /// Cancels it for every group that has not finished it, so that a running
  /// step cannot commit. Nothing if there is no such job.
  std::optional<job_cancellation> cancel() const;
  /// Ends its backoff in `group`, or in all groups. Whether it had one.
  bool retry(const std::string& group = {}) const;
  /// Runs a dead job again in `group`, or in each group in which it failed.
  /// Whether it had a dead letter.
  bool replay(const std::string& group = {}) const;

private:
  friend class client;
  job_handle() = default;

  std::shared_ptr<class client_core> core_;
  std::string queue_, name_;
};

} // namespace queen::sdk
