// The members of a Raft group and their addresses. Changes go through the
// group's own log, one node at a time (Ongaro's thesis, section 4.1).

#pragma once

#include "raft/types.hpp"

#include <map>
#include <optional>
#include <set>

namespace queen::raft {

struct member {
  bool voter = true; // false: a learner, which gets the log and has no vote
  std::string
    raft; // host:port for the other nodes; may be empty in a simulator
  std::string http; // host:port for clients

  bool operator==(const member&) const = default;
};

using members = std::map<node_id, member>;

std::set<node_id> voters_of(const members& all);

std::string encode(const members& all);
/// Errors: damaged, format_newer.
result<members> decode_members(std::string_view bytes);

/// The members in a membership entry; empty if the entry is corrupt.
std::optional<members> named(const entry& e);

/// The configurations in a log, by index. The newest applies, committed or not
/// (section 4.1); earlier ones are kept in case the log is truncated.
class membership {
public:
  membership(index_t index, members all) { add(index, std::move(all)); }

  const members& now() const { return by_index_.rbegin()->second; }
  /// The oldest known configuration.
  const members& first() const { return by_index_.begin()->second; }
  const std::set<node_id>& voters() const { return voters_; }
  bool is_voter(node_id id) const { return voters_.count(id) == 1; }
  /// Whether it was a voter in a known earlier configuration.
  bool was_voter(node_id id) const;
  /// The index of the current configuration.
  index_t since() const { return by_index_.rbegin()->first; }
  /// Whether no earlier configuration is known.
  bool lasting() const { return by_index_.size() == 1; }

  void add(index_t index, members all);
  /// Drops configurations after `index`. Returns true if the members changed.
  bool truncate(index_t index);
  /// The entries up to `index` will never be truncated.
  void settle(index_t index);

private:
  std::map<index_t, members> by_index_; // never empty
  std::set<node_id> voters_;            // of the current configuration
};

} // namespace queen::raft
