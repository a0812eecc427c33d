// Operations on keys and locks, and key watches.

#pragma once

#include "actors/domain/ids.hpp"

#include <optional>
#include <string>
#include <vector>

namespace queen::domain {

enum class kv_op_kind : uint8_t {
  get,
  get_many,
  get_prefix,
  put,
  put_if_absent,
  erase,
  incr,
  check
};

template <class Codec>
void describe(Codec& field, number& x) {
  field(x.integral);
  field(x.integer);
  field(x.real);
}

enum class lock_kind : uint8_t { acquire, renew, release, get };

/// An operation on a lock, whose permits are keys: see kv_locks.hpp.
struct lock_request {
  lock_kind kind = lock_kind::get;
  std::string owner;            // empty: anonymous
  uint32_t ttl_seconds = 0;     // acquire, renew
  uint32_t limit = 1;           // acquire: how many may hold it
  version_t token = 0;          // renew, release
  std::optional<uint32_t> slot; // renew, release: of the permit

  bool operator==(const lock_request&) const = default;
};
template <class Codec>
void describe(Codec& field, lock_request& x) {
  field.choice(x.kind, lock_kind::get);
  field(x.owner);
  field(x.ttl_seconds);
  field(x.limit);
  field(x.token);
  field(x.slot);
}

constexpr bool is_write(kv_op_kind kind) {
  return kind == kv_op_kind::put || kind == kv_op_kind::put_if_absent ||
         kind == kv_op_kind::erase || kind == kv_op_kind::incr;
}

struct kv_op {
  kv_op_kind kind = kv_op_kind::get;
  std::string ns;
  std::string key;
  std::vector<std::string> keys; // get_many
  slice value;                   // put, put_if_absent: compact JSON text
  bool value_too_large =
    false; // over the limit; aborts when this operation is reached
  uint32_t ttl_seconds = 0; // 0: forever
  std::optional<version_t> expect;
  bool required = false;
  number delta;
  std::optional<number> min, max;
  // get_prefix
  std::string prefix, after;
  uint32_t limit = 100;
  bool keys_only = false;
  /// If set, this is an operation on the lock named `key`, and `kind` is
  /// ignored.
  std::optional<lock_request> lock;
};
template <class Codec>
void describe(Codec& field, kv_op& x) {
  field.choice(x.kind, kv_op_kind::check);
  field(x.ns);
  field(x.key);
  field(x.keys);
  field(x.value);
  field(x.value_too_large);
  field(x.ttl_seconds);
  field(x.expect);
  field(x.required);
  field(x.delta);
  field(x.min);
  field(x.max);
  field(x.prefix);
  field(x.after);
  field(x.limit);
  field(x.keys_only);
  field.since(3, x.lock);
}

enum class kv_reason : uint8_t { none, exists, absent, version, limit, type };

struct kv_row_view {
  std::string key;
  std::string value; // JSON text
  version_t version = 0;
  time_us expires_at = 0; // 0: never
  time_us updated_at = 0;
};
template <class Codec>
void describe(Codec& field, kv_row_view& x) {
  field(x.key);
  field(x.value);
  field(x.version);
  field(x.expires_at);
  field(x.updated_at);
}

struct lock_holder {
  uint32_t slot = 0;
  std::string owner; // empty: none
  version_t token = 0;
  time_us since = 0, renewed_at = 0, expires_at = 0;

  bool operator==(const lock_holder&) const = default;
};
template <class Codec>
void describe(Codec& field, lock_holder& x) {
  field(x.slot);
  field(x.owner);
  field(x.token);
  field(x.since);
  field(x.renewed_at);
  field(x.expires_at);
}

struct lock_result {
  bool done = false;    // acquired, renewed or released; for `get`: it is held
  bool already = false; // acquired before, by the same owner
  lock_holder permit;   // when done
  std::vector<lock_holder> holders; // when not done, and for `get`

  bool operator==(const lock_result&) const = default;
};
template <class Codec>
void describe(Codec& field, lock_result& x) {
  field(x.done);
  field(x.already);
  field(x.permit);
  field(x.holders);
}

struct kv_result {
  kv_op_kind kind = kv_op_kind::get;
  bool applied = false; // writes and check
  bool found = false;   // get
  kv_reason reason = kv_reason::none;
  std::string key;
  std::string value; // JSON text; empty: none
  version_t version = 0;
  time_us expires_at = 0, updated_at = 0;
  std::vector<kv_row_view> rows; // get_many, get_prefix
  std::vector<std::string> missing;
  bool truncated = false;
  std::string next_after;
  std::optional<lock_result> lock;
};
template <class Codec>
void describe(Codec& field, kv_result& x) {
  field.choice(x.kind, kv_op_kind::check);
  field(x.applied);
  field(x.found);
  field.choice(x.reason, kv_reason::type);
  field(x.key);
  field(x.value);
  field(x.version);
  field(x.expires_at);
  field(x.updated_at);
  field(x.rows);
  field(x.missing);
  field(x.truncated);
  field(x.next_after);
  field.since(3, x.lock);
}

/// Waits until something in the namespace is newer than a version.
struct watch_keys {
  static constexpr bool repeatable_read = true;
  uuid tenant;
  std::string ns;
  std::optional<std::string> key; // watch only this key
  std::string prefix;
  version_t after = 0;
  uint32_t timeout_ms = 30000;

  uint32_t wait_ms() const { return timeout_ms; }
  void set_wait_ms(uint32_t ms) { timeout_ms = ms; }
};
template <class Codec>
void describe(Codec& field, watch_keys& x) {
  field(x.tenant);
  field(x.ns);
  field(x.key);
  field(x.prefix);
  field(x.after);
  field(x.timeout_ms);
}

struct changed_key {
  std::string key;
  std::string value; // JSON text
  version_t version = 0;
  time_us expires_at = 0, updated_at = 0;
  bool deleted = false;
};
template <class Codec>
void describe(Codec& field, changed_key& x) {
  field(x.key);
  field(x.value);
  field(x.version);
  field(x.expires_at);
  field(x.updated_at);
  field(x.deleted);
}

struct watch_reply {
  std::vector<changed_key> rows; // by version
  version_t next = 0;            // the `after` of the next watch
  bool reset = false;            // earlier deletions may be missing
  /// Versions after the last restore or forced recovery are at least this. It
  /// is 0 if none is recorded.
  version_t restored_version = 0;
  time_us restored_at = 0; // 0 in a fork
};
template <class Codec>
void describe(Codec& field, watch_reply& x) {
  field(x.rows);
  field(x.next);
  field(x.reset);
  field.since(10, x.restored_version);
  field.since(10, x.restored_at);
}

} // namespace queen::domain
