// Typed calls of the HTTP API. A client owns a pool of connections and may be
// used by any number of threads; its copies share the pool.
//
// A call is resent, to the next server if there are several, until its outcome
// is known or `timeout` has passed. Writes carry an Idempotency-Key, so they
// apply once. A write to a full queue is resent in the same way, and then
// throws with the code `queue_full`. A refusal throws `error`. A single KV
// write reports a lost condition in its result.

#pragma once

#include "flow.hpp"
#include "jobs.hpp"
#include "transaction.hpp"

#include <memory>

namespace queen::sdk {

struct client_options {
  /// The nodes of one cluster: "http://a:6632".
  std::vector<std::string> urls;
  /// Called for every request, so it may return a new token. A client call runs
  /// it on the caller's thread. A worker runs it on other threads, and abandons
  /// a call that outlasts its request, which may then outlive the client.
  std::function<std::string()> token = {};
  header_map headers = {};
  std::chrono::milliseconds timeout{30000};
  /// Accepts any TLS certificate.
  bool insecure = false;
  /// A PEM file of certificate authorities that replace the system's.
  std::string ca_file = {};
  /// Receives warnings, from any thread. By default they go to stderr.
  std::function<void(const std::string&)> logger = {};
  /// Instead of `token`: a file that is read at first use and after a 401.
  std::string token_file = {};
  /// The time limit of one attempt, after which another node is tried. Unset:
  /// `timeout`.
  std::optional<std::chrono::milliseconds> attempt_timeout = {};
};

struct push_result {
  std::string message_id;
  std::string transaction_id;
  int64_t offset = 0; // 0 for a delayed message
  bool duplicate = false;
  /// The argument of `client::job`, if the queue is unordered.
  std::string job_name = {};
};

/// A push that needed several requests failed after it had stored some items.
class push_error : public error {
public:
  push_error(const error& cause,
             std::vector<std::optional<push_result>> results)
    : error(cause), results_(std::move(results)) {}

  /// One element per item, which is empty unless the broker confirmed the item.
  const std::vector<std::optional<push_result>>& results() const noexcept {
    return results_;
  }

private:
  std::vector<std::optional<push_result>> results_;
};

struct pop_options {
  /// Empty: the default consumer group.
  std::string group = {};
  /// Empty: the broker chooses.
  std::string partition = {};
  int batch = 1;
  int partitions = 1;
  std::chrono::milliseconds wait{0};
  std::optional<std::chrono::seconds> lease = {};
  /// Where a new group starts: "all", "new", an ISO 8601 time, or empty for the
  /// oldest message. The second group of an unordered queue must say it.
  std::string from = {};
  std::string where = {};
};

struct ack_result {
  bool success = false;
  bool dead_lettered = false;
  std::string error;
};

struct kv_result {
  bool applied = false;
  /// Why it was not: "absent", "version", "exists", "limit" or "type".
  std::string reason;
  /// The row after the call.
  std::string value;
  int64_t version = 0;
};

struct commit_result {
  /// False if the marker of a `once` exists. Nothing was written then.
  bool committed = false;
  /// The broker's response as JSON text.
  std::string response;
};

struct dead_letter {
  std::string id;
  std::string partition;
  std::string group;
  std::string error;
  std::string data;
};

struct queue_description {
  int64_t partition_count = 0;
  int64_t pending = 0;
  int64_t processing = 0;
  int64_t dead_letters = 0;
  int64_t retained_bytes = 0;
  /// What counts against `max_stored_bytes`. Absent without a limit, and until
  /// older data has been counted.
  std::optional<int64_t> stored_bytes;
  /// Every option, as the text of a JSON object.
  std::string options;
};

/// A partition that has messages for a consumer group.
struct waiting_partition {
  std::string partition;
  int64_t pending = 0;
  /// "ready", or what holds it back: "leased", "retry delay", "rate limit",
  /// "concurrency limit", "paused", "delayed", "window", "filtered" or "older".
  std::string state;
  /// An ISO 8601 time, or empty if the state has no known end.
  std::string until;
};

class client {
public:
  /// Throws std::invalid_argument without a URL, or for a malformed one.
  explicit client(client_options options);
  explicit client(const std::string& url)
    : client(client_options{.urls = {url}}) {}

  /// Creates the queue, or merges the options that its definition sets.
  void configure(const queue& definition) const;
  /// Whether it existed.
  bool delete_queue(const std::string& name) const;
  /// Nothing if there is no such queue.
  std::optional<queue_description> describe(const std::string& name) const;
  /// At most 1,000 partitions; nothing is leased. In this and the flow calls,
  /// an empty `group` is the default consumer group.
  std::vector<waiting_partition> explain(const std::string& queue_name,
                                         const std::string& group = {}) const;

  /// Replaces the group's policy, and returns it with its defaults filled in.
  flow_policy set_flow(const std::string& queue_name, const std::string& group,
                       const flow_policy& policy) const;
  /// Like `set_flow`, but stored keys that the policy does not name stay.
  flow_policy ensure_flow(const std::string& queue_name,
                          const std::string& group,
                          const flow_policy& policy) const;
  flow_status get_flow(const std::string& queue_name,
                       const std::string& group) const;
  void clear_flow(const std::string& queue_name,
                  const std::string& group) const;

  /// Names a job of an unordered queue, and sends nothing.
  job_handle job(const std::string& queue_name, const std::string& name) const;
  job_page jobs(const std::string& queue_name,
                const job_list_options& options = {}) const;
  /// Cancels the unfinished jobs that match, and returns their number.
  int64_t cancel_jobs(const std::string& queue_name,
                      const job_filter& filter) const;
  /// Ends every backoff in all groups, and returns their number.
  int64_t retry_jobs(const std::string& queue_name) const;
  /// The same in one group. An empty one throws `std::invalid_argument`.
  int64_t retry_jobs(const std::string& queue_name,
                     const std::string& group) const;
  /// Another name of the overload above.
  int64_t retry_group_jobs(const std::string& queue_name,
                           const std::string& group) const;

  /// Concurrent pushes to one queue share requests. A list that is very long or
  /// has delayed items takes several requests, and can throw `push_error`.
  std::vector<push_result> push(const queue& target,
                                const std::vector<new_message>& items) const;
  push_result push_one(const queue& target, const new_message& item) const;
  /// Empty only if there is nothing to deliver.
  std::vector<message> pop(const std::string& queue_name,
                           const pop_options& options = {}) const;
  /// Throws with the code `earlier_unfinished` until the earlier messages of
  /// the partition are acked. Other rejections, such as an expired lease, are
  /// reported in the result.
  ack_result ack(const message& input, const ack_options& options = {}) const;
  /// False if the lease has ended.
  bool renew(const std::string& lease_id, std::chrono::seconds length) const;
  /// Throws for every rollback except a lost `transaction::once`.
  [[nodiscard]] commit_result commit(const transaction& operations) const;

  std::optional<kv_entry> get(const std::string& ns,
                              const std::string& key) const;
  /// The rows that exist, in key order.
  std::vector<kv_entry> get_many(const std::string& ns,
                                 const std::vector<std::string>& keys) const;
  /// One page in key order; an empty page is the end. An empty `prefix` lists
  /// the namespace as the node has it, which may lag on a follower.
  std::vector<kv_entry> get_prefix(const std::string& ns,
                                   const std::string& prefix,
                                   const std::string& after = {},
                                   int limit = 100) const;
  /// With `expect`, only if the key has that version; 0: if it is absent.
  kv_result put(const std::string& ns, const std::string& key,
                const std::string& value, expiry lifetime,
                std::optional<int64_t> expect = {}) const;
  kv_result remove(const std::string& ns, const std::string& key,
                   std::optional<int64_t> expect = {}) const;
  kv_result incr(const std::string& ns, const std::string& key, int64_t delta,
                 expiry lifetime, incr_bounds bounds = {}) const;

  /// Returns the time of the first delivery.
  std::string schedule(const queue& target, const timer& entry) const;
  /// Like `schedule`, but a recurring timer with the same rule keeps its next
  /// run.
  std::string ensure(const queue& target, const timer& entry) const;
  /// Whether there was such a timer.
  bool cancel(const queue& target, const std::string& key) const;

  /// Nothing if `limit` others hold it.
  std::optional<permit> acquire(const std::string& name,
                                const std::string& owner,
                                std::chrono::seconds ttl, int limit = 1) const;
  /// Nothing if the permit was lost.
  std::optional<permit> renew(const permit& lock,
                              std::chrono::seconds ttl) const;
  bool release(const permit& lock) const;

  /// The newest first. An empty `group` selects all groups.
  std::vector<dead_letter> dead_letters(const std::string& queue_name,
                                        const std::string& group = {},
                                        int limit = 100, int offset = 0) const;
  /// Replays a dead letter to its own group. Whether it was moved.
  bool replay(const std::string& dead_letter_id) const;

  /// Any other route. Returns the body of a 2xx response.
  std::string call(const std::string& method, const std::string& target,
                   const std::string& body = {}) const;

private:
  friend class worker;
  std::shared_ptr<class client_core> core_;
};

} // namespace queen::sdk
