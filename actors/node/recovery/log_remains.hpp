// Collects the readable records of a corrupt log, and decides whether they
// provably include every entry that the stores lack. Pure.

#pragma once

#include "persistence/log/record.hpp"
#include "raft/data_status.hpp"

#include <map>
#include <optional>
#include <vector>

namespace queen::actors {

class log_remains {
public:
  /// `applied`: the last entry in the store of each Raft group.
  explicit log_remains(const std::vector<raft::log_position>& applied);

  /// Call these in the order of the log.
  void add(persistence::log_append record);
  void add_gap() { gaps_.push_back(gap::unknown); }
  /// The latest gap is exactly one record.
  void limit_gap() { gaps_.back() = gap::single_record; }

  bool has_gaps() const { return !gaps_.empty(); }
  /// Whether a store has applied entries after the last readable one.
  bool ends_before_a_store() const;

  /// The records of a log that continues from the stores. Errors:
  /// recovery_needed if an entry could be lost.
  result<std::vector<persistence::log_append>> finish() &&;

private:
  enum class gap : uint8_t { unknown, single_record, identified };
  struct group_log {
    raft::log_position applied;
    raft::term_t term = 0; // the highest
    raft::log_origin origin = raft::log_origin::unknown;
    std::optional<raft::index_t> last; // of its latest readable entry
    size_t gaps_before_last = 0;
    bool contradicts_store = false;
    std::map<raft::index_t, persistence::log_append> unapplied;
  };

  void identify_gaps(const group_log& group, raft::index_t next);
  result<void> check(uint32_t number) const;

  std::vector<group_log> groups_;
  std::vector<gap> gaps_;
  bool has_unknown_group_ = false;
};

} // namespace queen::actors
