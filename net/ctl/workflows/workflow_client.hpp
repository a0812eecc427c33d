// The requests that read and control the runs of one workflow. Every method
// throws `command_error` if a request fails.

#pragma once

#include "net/ctl/command_context.hpp"

#include <functional>

namespace queen::ctl {

class workflow_client {
public:
  /// Receives a key and its value, and returns false to stop.
  using key_visitor =
    std::function<bool(const std::string& key, const json_value& value)>;

  /// Throws `command_error` if `name` is not a valid workflow name.
  workflow_client(command_context& ctx, std::string name);

  const std::string& name() const { return name_; }
  const std::string& queue() const { return queue_; }
  /// Throws unless the workflow has a queue or a run. Returns false if its
  /// queue was deleted.
  bool require_known();
  /// Like `require_known`, and creates a deleted queue again. A push would
  /// create it without the workflow's options.
  void ensure_queue();

  /// JSON null if the run has no record.
  json record(const std::string& id);
  /// Replaces `stored` in an entry or a record with the `value` in its chunks.
  void load_value(const std::string& uid, json_value& holder,
                  json::AllocatorType& allocator);
  /// The entries of all pages and the tail, with their values.
  json journal(const json_value& record);
  /// What a restart has kept of the journal before it, without large values.
  json entries_before_restart(const json_value& record, int64_t number);
  /// The response of the dead-letter list.
  json dead_letters(const std::string& id);
  /// Whether a message for the id waits for a worker, or is a dead letter.
  bool has_unhandled_message(const std::string& id);
  /// When a blocked run is retried, or "".
  std::string next_retry(const json_value& record);
  void each_record(const key_visitor& visit);
  /// The visitor receives the keys without `prefix`.
  void each_index_key(std::string_view prefix, const key_visitor& visit);
  /// Visits the records of the runs that have a dead letter and have not ended.
  void each_stalled(const key_visitor& visit);

  /// `message` is JSON. Returns false if the run exists. With `again`, a
  /// run that has ended is replaced.
  bool start(const std::string& id, const std::string& message, bool again);
  /// Returns false for a duplicate of `key`, which may be empty.
  bool push(const std::string& id, const std::string& message,
            const std::string& key = "");
  /// `type` is "cancel" or "terminate".
  void stop(const std::string& id, std::string_view type);
  /// Queues a failed run again. Returns why that is not possible, or "".
  std::string retry(const std::string& id);
  /// Makes a worker restore the run's timers and retry it. Returns false if the
  /// run has not started or has ended.
  bool wake(const std::string& id, const json_value& record);
  /// Removes a failed run from the index, and so from alerts and bulk retries.
  void dismiss(const std::string& id);
  /// Lets the run use `step.key` after the latest restore.
  void accept_keys(const std::string& id);
  /// The same for every run. Returns how many were waiting for that.
  int64_t accept_all_keys();
  /// The response of the bulk replay.
  json replay_dead_letters(const std::string& id);

private:
  /// A comma and the operation that keeps a pending termination for the run's
  /// descendants, or nothing.
  std::string keep_termination(const std::string& id, const json_value& record);

  std::string put_record(const std::string& id, const json_value& record,
                         const std::string& version) const;
  std::string delete_key(std::string_view suffix, const std::string& key) const;
  json read_key(const std::string& ns, const std::string& key);
  void each_key(const std::string& ns, std::string_view prefix,
                const key_visitor& visit);
  /// Returns the response of a commit or of a failed KV precondition.
  json transact(const std::string& id, const std::string& message,
                const std::string& kv_operation,
                const std::string& transaction_id = {});

  command_context& ctx_;
  std::string name_, queue_;
};

} // namespace queen::ctl
