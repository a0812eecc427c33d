// Commands on single jobs: the messages of an unordered queue, by name.

#pragma once

#include "actors/domain/ids.hpp"

#include <optional>
#include <string>
#include <vector>

namespace queen::domain {

/// A message's state for one consumer group. Across several groups, the lowest
/// value wins. The values are stored.
enum class job_status : uint8_t {
  scheduled,
  running,
  retrying,
  waiting,
  dead,
  cancelled,
  completed,
  skipped
};
inline constexpr size_t job_status_count = 8;

inline bool is_finished(job_status status) {
  return status > job_status::waiting;
}

/// A job's state and history in one consumer group.
struct job_progress {
  std::string group = {};
  job_status status = job_status::waiting;
  uint32_t attempts = 0, retries = 0;
  std::string error = {};
  time_us next_attempt_at = 0, finished_at = 0;
  uuid lease = {}; // nil unless it is running
  time_us lease_expires_at = 0;
  std::string worker = {};
};
template <class Codec>
void describe(Codec& field, job_progress& x) {
  field(x.group);
  field.choice(x.status, job_status::skipped);
  field(x.attempts);
  field(x.retries);
  field(x.error);
  field(x.next_attempt_at);
  field(x.finished_at);
  field(x.lease);
  field(x.lease_expires_at);
  field(x.worker);
}

struct job_view {
  std::string name, producer_partition, transaction_id;
  partition_id partition = 0; // 0 while it is scheduled
  uuid message_id;
  std::optional<uuid> trace_id;
  time_us created_at = 0;
  std::string payload, headers, replay_of; // as stored
  job_status status = job_status::waiting;
  std::vector<job_progress> groups;
  time_us deliver_at = 0; // while it is scheduled
};
template <class Codec>
void describe(Codec& field, job_view& x) {
  field(x.name);
  field(x.producer_partition);
  field(x.transaction_id);
  field(x.partition);
  field(x.message_id);
  field(x.trace_id);
  field(x.created_at);
  field(x.payload);
  field(x.headers);
  field(x.replay_of);
  field.choice(x.status, job_status::skipped);
  field(x.groups);
  field(x.deliver_at);
}

struct find_job {
  static constexpr bool read_only = true;
  uuid tenant;
  std::string queue, name;
};
template <class Codec>
void describe(Codec& field, find_job& x) {
  field(x.tenant);
  field(x.queue);
  field(x.name);
}

/// Cancels the job for every group that has not finished it, and its timer.
struct cancel_job {
  uuid request_id, tenant;
  std::string queue, name;
  std::string principal = {};
};
template <class Codec>
void describe(Codec& field, cancel_job& x) {
  field(x.request_id);
  field(x.tenant);
  field(x.queue);
  field(x.name);
  field.since(9, x.principal);
}

struct job_reply {
  std::optional<job_view> job; // none: it does not exist, or no longer
  bool changed = false;        // by `cancel_job`
};
template <class Codec>
void describe(Codec& field, job_reply& x) {
  field(x.job);
  field(x.changed);
}

/// Cancels the named jobs, or one page of all that match the filters.
struct cancel_jobs {
  uuid tenant;
  std::string queue;
  std::vector<std::string> names;
  bool all = false;
  std::optional<std::string> partition; // as the producer named it
  bool has_status = false;
  job_status status = job_status::waiting;
  std::string resume_at; // from the previous page's reply
  std::string principal = {};
};
template <class Codec>
void describe(Codec& field, cancel_jobs& x) {
  field(x.tenant);
  field(x.queue);
  field(x.names);
  field(x.all);
  field(x.partition);
  field(x.has_status);
  field.choice(x.status, job_status::skipped);
  field(x.resume_at);
  field(x.principal);
}

struct cancel_jobs_reply {
  uint64_t cancelled = 0;
  std::string resume_at = {}; // a store key; empty after the last page
};
template <class Codec>
void describe(Codec& field, cancel_jobs_reply& x) {
  field(x.cancelled);
  field(x.resume_at);
}

/// Ends retry delays. The reply counts them.
struct retry_jobs {
  uuid tenant;
  std::string queue;
  std::optional<std::string> group; // absent: all groups
  std::vector<std::string> names;
  bool all = false;
  std::string resume_at; // with `all`: the key of the next cursor to examine
  uint64_t retried = 0;  // before that key
  std::string principal = {};
};
template <class Codec>
void describe(Codec& field, retry_jobs& x) {
  field(x.tenant);
  field(x.queue);
  field(x.group);
  field(x.names);
  field(x.all);
  field(x.resume_at);
  field(x.retried);
  field.since(9, x.principal);
}

/// Turns the acks of a transaction into changes of the jobs that they address.
struct job_change {
  enum class kind : uint8_t { cancel, retry };
  kind action = kind::cancel;
  offset_t end = 0; // a cancellation covers the messages below
  /// The acks from this one on are for groups that count only if they have a
  /// cursor by now.
  size_t optional_from = SIZE_MAX;
};

} // namespace queen::domain
