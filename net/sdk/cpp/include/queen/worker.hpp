// The worker. Everything that a handler stages commits with the ack of its
// message in one transaction, fenced by the lease. A handler may run more than
// once; its step commits once.

#pragma once

#include "client.hpp"

#include <stop_token>

namespace queen::sdk {

// An ack's `error` includes the causes of an exception that was thrown with
// std::throw_with_nested.

/// Thrown by a handler: the message becomes a dead letter at once.
struct non_retryable : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Thrown by a handler: the message is redelivered after `delay`, and no retry
/// is spent.
struct retry_after : std::runtime_error {
  explicit retry_after(std::chrono::milliseconds length,
                       const std::string& reason = "retry requested")
    : std::runtime_error(reason), delay(length) {}
  std::chrono::milliseconds delay;
};

enum class abort_reason : uint8_t { none, lease_lost, timeout, shutdown };

/// Stages the effects of one handler call. Only the handler's thread may use
/// it, and only until the handler returns.
class step {
public:
  step(const step&) = delete;
  step& operator=(const step&) = delete;

  /// The partition's state; `initial` if none is stored.
  std::optional<std::string> state();
  /// Replaces the state and restarts its lifetime. std::nullopt deletes it.
  void set_state(const std::optional<std::string>& value);

  /// Outputs and timers go to the input's partition by default. On an unordered
  /// queue, that is the partition that its producer named.
  void push(const queue& target, new_message output);
  /// Like a push with `new_message::delay`, and returns the job's name.
  std::string push(const queue& target, new_message output,
                   std::chrono::milliseconds delay);
  /// A recurring timer whose rule is unchanged keeps its next run.
  void schedule(const queue& target, timer entry);
  void cancel(const queue& target, const std::string& key);

  /// Sees staged writes. The row's version is checked at commit.
  std::optional<std::string> get(const std::string& ns, const std::string& key);
  void put(const std::string& ns, const std::string& key,
           const std::string& value, expiry lifetime);
  void remove(const std::string& ns, const std::string& key);
  /// The step fails if the result is outside `bounds`.
  void incr(const std::string& ns, const std::string& key, int64_t delta,
            expiry lifetime, incr_bounds bounds = {});

  /// Marks a business fact for this group. If it is marked already, returns
  /// false, and the message is acked with nothing staged.
  bool once(const std::string& key, expiry lifetime);
  /// The step commits only while the permit is held, and fails otherwise.
  void guard(const permit& lock);
  /// Stages operations as they are. `get` does not see them, and the step is
  /// not batched with others. `operations` must have no acks.
  void include(const transaction& operations);

  /// An idempotency key for other systems: the same on every redelivery and
  /// dead-letter replay.
  std::string key() const;
  /// Requests a stop when this call can no longer commit.
  std::stop_token stop_token() const;
  abort_reason why_aborted() const;
  /// Inside a handler, writes through a client throw unless `action` makes
  /// them. They are not part of the step.
  void outside(const std::function<void()>& action);

private:
  friend struct step_context;
  explicit step(struct step_context& context) : context_(context) {}
  step_context& context_;
};

using handler = std::function<void(const message&, step&)>;
/// `error` is the text that the dead letter will have.
using dead_letter_handler =
  std::function<void(const message&, const std::string& error, step&)>;

enum class retry_policy : uint8_t {
  /// The queue's `retryLimit` applies, if it has one.
  limit,
  /// A failing message keeps its place. Only `non_retryable` skips it.
  forever
};

struct worker_event {
  enum class kind : uint8_t {
    committed,
    retried,
    dead_lettered,
    lease_lost,
    connection
  };
  kind type = kind::committed;
  /// Null for an outage. Valid during the callback only.
  const message* input = nullptr;
  ack_status status = ack_status::completed;
  std::string detail = {};
  /// For `connection`: a step waits for room in a full queue.
  bool is_queue_full = false;
};

/// State is the KV row in `ns` whose key is the partition's name.
struct state_options {
  std::string ns;
  expiry lifetime;
  std::optional<std::string> initial = {};
  /// Converts a stored row of any age, including the current one, before
  /// `step::state` returns it. Only `set_state` stores the result.
  std::function<std::string(const std::string&)> migrate = {};
};

struct worker_options {
  /// May be empty if the queue is defined as unordered.
  std::string group = {};
  /// As in `pop_options`.
  std::string from = {};
  std::string where = {};
  std::optional<state_options> state = {};
  /// Partitions at a time. The handler is called from as many threads.
  int concurrency = 8;
  /// Messages of one partition per lease.
  int batch = 50;
  std::chrono::seconds lease{30};
  /// For one handler call.
  std::chrono::milliseconds timeout = std::chrono::minutes{5};
  /// For running handlers after a stop.
  std::chrono::milliseconds grace = std::chrono::seconds{25};
  /// The delay after a first failure, which doubles up to `backoff_max`. With
  /// 0, the queue's backoff applies.
  std::chrono::milliseconds backoff{0};
  std::chrono::milliseconds backoff_max = std::chrono::minutes{5};
  /// How long a commit is resent that has no response or pushes to a full
  /// queue. Unset: while the lease lasts, which needs a `batch` of 1.
  std::optional<std::chrono::milliseconds> commit_timeout =
    std::chrono::minutes{5};
  /// False: a version conflict hands the message back with `retry`.
  bool rerun_on_conflict = true;
  /// False: a step that is malformed or over a limit of the broker fails like
  /// any other.
  bool dead_letter_oversized = true;
  /// SIGTERM and SIGINT stop the worker; a second signal ends the process.
  bool handle_signals = true;
  /// Called from the worker's threads; what it throws is logged. By default
  /// every event but `committed` goes to the client's logger.
  std::function<void(const worker_event&)> on_event = {};
  /// Called before each pop of a slot (0 to concurrency - 1). It may block to
  /// apply backpressure, until the token requests a stop.
  std::function<void(int slot, std::stop_token)> before_pop = {};
  retry_policy retry = retry_policy::limit;
  /// Runs before the worker dead-letters a message, also after a timeout, on a
  /// thread of its own. It gets a fresh step, which commits with that ack. If
  /// it fails, the message is retried instead, unless it throws
  /// `non_retryable`.
  dead_letter_handler on_dead_letter = {};
  /// The top-level member of the payload that the handler passes to
  /// `step::once`. It only saves a request: markers then come with the batch.
  std::string once_field = {};
};

/// A snapshot for a liveness probe. The totals count messages since the start.
struct worker_health {
  enum class phase : uint8_t { starting, running, stopping, stopped };
  /// It is running and connected, and not every slot is stuck.
  bool healthy = false;
  phase state = phase::starting;
  /// False during an outage of the broker.
  bool connected = true;
  int slots = 0;
  /// Slots that hold a batch.
  int busy = 0;
  /// Handler calls in progress, and those of them that are past `timeout`.
  int running = 0;
  int stuck = 0;
  std::optional<std::chrono::milliseconds> oldest_handler = {};
  int64_t committed = 0;
  int64_t retried = 0;
  int64_t dead_lettered = 0;
  int64_t leases_lost = 0;
};

class worker {
public:
  /// Throws std::invalid_argument for an option out of range.
  worker(const client& broker, queue source, worker_options options,
         handler handle);

  /// Blocks until it is stopped and every handler has returned. It outlasts any
  /// outage, and throws `error` only for a fault of configuration or access.
  void run(std::stop_token token = {});
  /// Any thread may call it, also a handler. A stopped worker stays stopped.
  void stop() { stop_.request_stop(); }
  /// Any thread may call it. It sends no request.
  worker_health health() const;

private:
  std::shared_ptr<client_core> core_;
  queue source_;
  worker_options options_;
  handler handle_;
  std::stop_source stop_;
  std::shared_ptr<class worker_monitor> monitor_;
};

} // namespace queen::sdk
