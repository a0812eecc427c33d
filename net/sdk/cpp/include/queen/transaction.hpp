// Collects acks, pushes, KV operations and timers that commit together or not
// at all. A plain value: `client::commit` sends it.

#pragma once

#include "types.hpp"

namespace queen::sdk {

/// Every method throws std::invalid_argument for a value that is not JSON, or a
/// name that is not UTF-8.
class transaction {
public:
  transaction& ack(const message& input, const ack_options& options = {});
  transaction& push(const queue& target, const new_message& output);
  /// With `expect`, the transaction commits only if the key has that version;
  /// 0 means that it does not exist.
  transaction& put(const std::string& ns, const std::string& key,
                   const std::string& value, expiry lifetime,
                   std::optional<int64_t> expect = {});
  transaction& remove(const std::string& ns, const std::string& key,
                      std::optional<int64_t> expect = {});
  /// The transaction commits only if the result is within `bounds`.
  transaction& incr(const std::string& ns, const std::string& key,
                    int64_t delta, expiry lifetime, incr_bounds bounds = {});
  /// Commits only if the key has this version.
  transaction& check(const std::string& ns, const std::string& key,
                     int64_t expect);
  /// Writes a marker, and commits only if there was none.
  transaction& once(const std::string& ns, const std::string& key,
                    expiry lifetime);
  /// Commits only while the permit is held.
  transaction& guard(const permit& lock);
  transaction& schedule(const queue& target, const timer& entry);
  /// Like `schedule`, but a recurring timer with the same rule keeps its next
  /// run.
  transaction& ensure(const queue& target, const timer& entry);
  transaction& cancel(const queue& target, const std::string& key);
  /// Rolls back a transaction of acks alone if an ack has no effect, as a
  /// repeated one has. A transaction that writes anything else always does.
  transaction& strict();
  /// Before the commit, creates the queue as defined unless it exists. `push`,
  /// `schedule` and `ensure` do this for their target.
  transaction& define(const queue& target);

  /// An item or operation in the JSON form of the HTTP API.
  transaction& push_json(std::string_view item);
  transaction& kv_json(std::string_view operation);
  transaction& timer_json(std::string_view operation);
  /// Adds everything in `other`.
  transaction& append(const transaction& other);

  size_t ack_count() const { return acks_.size(); }
  size_t push_count() const { return pushes_.size(); }
  size_t kv_count() const { return kv_.size(); }
  size_t timer_count() const { return timers_.size(); }
  /// Of all operations, without the few bytes between them.
  size_t size_bytes() const { return size_bytes_; }
  bool empty() const { return size_bytes_ == 0; }
  /// The options of each defined queue that has any, as JSON text.
  const std::map<std::string, std::string>& definitions() const {
    return definitions_;
  }
  /// Whether the operation at a rollback's `failedIndex` was added by `once`.
  bool is_once(int64_t failed_index) const;
  /// The body of POST /api/v1/transaction.
  std::string body() const;

private:
  transaction& add(std::vector<std::string>& list, std::string operation);

  std::vector<std::string> acks_, pushes_, kv_, timers_;
  std::vector<size_t> once_positions_; // in `kv_`
  size_t size_bytes_ = 0;
  std::map<std::string, std::string> definitions_;
  bool is_strict_ = false;
};

} // namespace queen::sdk
