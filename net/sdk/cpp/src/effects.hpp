// What steps have staged, and how several steps collapse into one transaction.
// Plain values without I/O.

#pragma once

#include "net/sdk/cpp/include/queen/transaction.hpp"

#include <set>
#include <variant>

namespace queen::sdk {

using row_id = std::pair<std::string, std::string>;   // namespace, key
using timer_id = std::pair<std::string, std::string>; // queue, key
using row_value = std::optional<std::string>;         // nothing: absent

constexpr size_t kv_operations_max = 64; // in one transaction
constexpr size_t kv_key_bytes_max = 512;
constexpr const char* once_namespace = "queen-once";

inline bool is_valid_kv_key(const std::string& key) {
  return !key.empty() && key.size() <= kv_key_bytes_max && !key.contains('\0');
}

/// The same row in every SDK. The group is encoded as by JavaScript's
/// encodeURIComponent, so that it holds no slash.
row_id once_marker(std::string_view group, const std::string& key);

inline bool is_once_marker(const row_id& row) {
  return row.first == once_namespace;
}

struct stored_row {
  row_value value;
  int64_t version = 0; // 0: absent
};
using row_cache = std::map<row_id, stored_row>;

struct put_row {
  std::string value;
  expiry lifetime;
};
struct delete_row {};
struct incr_row {
  int64_t delta;
  expiry lifetime;
  incr_bounds bounds;
  bool is_bounded() const { return bounds.min || bounds.max; }
};
using row_write = std::variant<put_row, delete_row, incr_row>;

/// One write with the effect of both; nothing if there is none.
std::optional<row_write> collapse(const row_write& first,
                                  const row_write& second);
/// Throws std::domain_error for an incr whose operand or result is no int64.
row_value value_after(const row_value& before, const row_write& write);

struct timer_write {
  std::optional<timer> entry; // nothing: cancel
  /// False after a cancel, which `ensure` must not undo.
  bool may_keep_next_run = true;
};

struct effects {
  /// The first value seen of each stored row that the steps depend on.
  std::map<row_id, row_value> reads = {};
  std::map<row_id, row_write> writes = {};
  std::map<timer_id, timer_write> timers = {};
  std::map<row_id, int64_t> guards = {}; // tokens of permits
  transaction verbatim = {};             // pushes, and included operations
  bool commits_alone = false;

  /// Throws std::logic_error if the row already has a write that this one does
  /// not collapse with.
  void write(const row_id& row, const row_write& change);
  void write_timer(const timer_id& id, timer_write change);
  /// Whether one transaction can hold both, within the broker's limits.
  bool can_merge(const effects& later) const;
  void merge(const effects& later);
};

/// What a KV operation of a built transaction is for, by its `opIndex`.
struct kv_purpose {
  row_id row;
  bool checks_read = false; // losing it is a version conflict
  bool writes = false;
  bool checks_claim = false; // losing it means that another step has the row
};

/// Appends `staged` to `output`, which has no KV operations yet. `rows` has
/// every row that was read.
std::vector<kv_purpose> build_transaction(const effects& staged,
                                          const row_cache& rows,
                                          transaction& output);

} // namespace queen::sdk
