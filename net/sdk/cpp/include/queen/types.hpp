// Plain values that the client and the worker share. Every payload and KV value
// is JSON text and is passed on byte for byte.

#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace queen::sdk {

using header_map = std::map<std::string, std::string>;

/// The broker rejected a request or did not respond.
class error : public std::runtime_error {
public:
  error(int status, std::string code, const std::string& text)
    : std::runtime_error(text), status_(status), code_(std::move(code)) {}

  /// The HTTP status. With 0 there was no response, and a write may or may not
  /// have been applied.
  int status() const noexcept { return status_; }
  /// The broker's error code, or the `reason` of a rollback.
  const std::string& code() const noexcept { return code_; }

private:
  int status_;
  std::string code_;
};

/// `text` as a JSON string. Throws std::invalid_argument unless it is UTF-8.
std::string json_string(std::string_view text);

/// Only options that are set are sent; the others keep their values.
struct queue_options {
  std::optional<std::chrono::seconds> lease_time = {};
  std::optional<int64_t> retry_limit = {};
  std::optional<std::chrono::milliseconds> retry_delay = {};
  std::optional<int64_t> delivery_limit = {};
  std::optional<std::chrono::seconds> dedup_window = {};
  /// Any other option, by its name in the HTTP API, as JSON text.
  std::map<std::string, std::string> other = {};

  /// Every message gets its own partition, `<partition>/<transaction id>`.
  std::optional<bool> unordered = {};
  /// Empty partitions are removed after this time; 0: never.
  std::optional<std::chrono::seconds> idle_partition_time = {};
  /// The factor between successive retry delays, from 1 to 10.
  std::optional<double> retry_backoff = {};
  std::optional<std::chrono::milliseconds> retry_delay_max = {};
  /// The share of a retry delay that may be taken off at random, from 0 to 1.
  std::optional<double> retry_jitter = {};
  /// At this size the queue rejects pushes with `queue_full`; 0: no limit.
  std::optional<int64_t> max_stored_bytes = {};
};

/// A queue's definition. A name alone converts to one. A push or timer through
/// a definition with options creates the queue with them if it does not exist.
struct queue {
  /// Throws if the payload is not acceptable.
  using validator = std::function<void(std::string_view payload)>;

  queue(const char* queue_name) : name(queue_name) {}
  queue(std::string queue_name, queue_options settings = {},
        validator check = {})
    : name(std::move(queue_name)), options(std::move(settings)),
      schema(std::move(check)) {}

  std::string name;
  queue_options options;
  /// Runs on every push, timer and delivery that uses this definition.
  validator schema;
};

struct new_message {
  std::string data;
  /// Empty: "Default", or in a step the partition of the input.
  std::string partition = {};
  header_map headers = {};
  /// The deduplication key. A step must leave it empty.
  std::string transaction_id = {};
  std::string trace_id = {};
  /// Stores it as a timer whose key is the job's name. It then takes no trace
  /// id, and no "/" in its transaction id.
  std::optional<std::chrono::milliseconds> delay = {};
};

struct message {
  std::string id;
  std::string transaction_id;
  std::string queue;
  std::string partition;
  std::string partition_id;
  int64_t offset = 0;
  std::string group;
  std::string lease_id;
  /// 1 on the first delivery.
  int64_t delivery_attempt = 1;
  std::string created_at;
  std::string trace_id;
  header_map headers;
  std::string data;
  /// For a replayed dead letter the id of the original message, else `id`.
  std::string original_id;
  /// How many retries `failed` acks have spent in this consumer group.
  std::optional<int64_t> retry_count;
  /// Like `original_id`, for `transaction_id`.
  std::string original_transaction_id = {};
  /// An earlier lease on it expired, so it may have crashed a worker.
  bool after_expiry = false;
  /// Set outside the default tenant, at least for a worker.
  std::string tenant = {};
  /// For a worker: changes with each restore.
  std::string timeline = {};
};

enum class ack_status : uint8_t { completed, failed, retry, dlq };

struct ack_options {
  ack_status status = ack_status::completed;
  std::string error = {};
  /// With `failed` and `retry`: replaces the queue's retry delay.
  std::optional<std::chrono::milliseconds> delay = {};
  /// Also completes the earlier messages of the partition. Set it only if all
  /// of them have been handled.
  bool through = false;
};

/// How long a KV row lives: a number of seconds, or `forever`.
class expiry {
public:
  template <class Rep, class Period>
  constexpr expiry(std::chrono::duration<Rep, Period> ttl)
    : ttl_(std::chrono::seconds{ttl}) {}
  constexpr explicit expiry(std::nullopt_t none) : ttl_(none) {}

  const std::optional<std::chrono::seconds>& ttl() const { return ttl_; }
  bool operator==(const expiry&) const = default;

private:
  std::optional<std::chrono::seconds> ttl_;
};
inline constexpr expiry forever{std::nullopt};

struct kv_entry {
  std::string key;
  std::string value;
  int64_t version = 0;
};

struct incr_bounds {
  std::optional<int64_t> min = {};
  std::optional<int64_t> max = {};
};

/// Needs `delay`, `every` or `cron`.
struct timer {
  std::string key;
  std::string data;
  std::optional<std::chrono::milliseconds> delay = {};
  std::optional<std::chrono::milliseconds> every = {};
  std::string cron = {};
  std::string time_zone = {};
  /// Empty: "Default", or in a step the partition of the input.
  std::string partition = {};
  header_map headers = {};
  /// The deduplication key of its message.
  std::string transaction_id = {};
};

/// A lock or a slot of a semaphore. Each renewal gives a new token.
struct permit {
  std::string name;
  std::string owner;
  int64_t slot = 0;
  int64_t token = 0;
};

} // namespace queen::sdk
