// What a node knows about the completeness of its own log. Recovery uses it to
// decide whether the remaining logs of a group must contain every committed
// entry (recovery_source.hpp).

#pragma once

#include "raft/types.hpp"

#include <compare>
#include <set>

namespace queen::raft {

/// The end of a log. The greater position is the more up-to-date log (section
/// 3.6.1).
struct log_position {
  term_t term = 0;
  index_t index = 0;

  auto operator<=>(const log_position&) const = default;
};

/// Stored with the hard state and announced to peers, so the numbers are fixed.
enum class log_origin : uint8_t {
  unknown = 0,  // written by a version before 0.9.0, or nothing has committed
  alone = 1,    // no entry can have committed without this node
  shared = 2,   // other voters may have committed entries without this node
  rejoining = 3 // the node started without data and has not caught up
};

/// A number from a later version counts as the origin that proves the least.
constexpr log_origin origin_from(uint64_t number) {
  return number < static_cast<uint64_t>(log_origin::rejoining)
           ? static_cast<log_origin>(number)
           : log_origin::rejoining;
}

struct data_status {
  log_origin origin = log_origin::unknown;
  /// While rejoining: the end of the log that the node set aside. Zero if it
  /// is unknown.
  log_position set_aside = {};
  /// As its log has them. A node without a log knows only its settings, which
  /// may be outdated. Empty: not announced.
  std::set<node_id> voters = {};

  bool operator==(const data_status&) const = default;
};

} // namespace queen::raft
