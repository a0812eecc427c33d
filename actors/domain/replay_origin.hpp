// What a replayed dead letter records about its original. Messages carry it
// encoded, so ordinary messages pay only for an empty string.

#pragma once

#include "actors/domain/ids.hpp"
#include "config/error.hpp"
#include "persistence/format_level.hpp"

#include <string>
#include <string_view>

namespace queen::domain {

/// The format level of `replay_origin::inbox_conflict`.
inline constexpr format_level inbox_conflict_level = 10;
/// Any other origin is encoded at this level.
inline constexpr format_level replay_origin_level = 7;

struct replay_origin {
  // Of the first original, however often it has been replayed since.
  uuid message_id;
  std::string transaction_id;
  time_us pushed_at = 0;
  std::string group;           // whose dead letter was replayed
  bool own_group_only = false; // other groups skip the copy
  /// In the copy's partition, messages from this offset on are newer than the
  /// original.
  offset_t newer_from = 0;
  /// The dead letter reported a conflict of an SDK's inbox, so its replay is
  /// the operator's decision to apply the message in `group`.
  bool inbox_conflict = false;

  bool operator==(const replay_origin&) const = default;
};

std::string encode(const replay_origin& origin);
/// Errors: damaged, format_newer.
result<replay_origin> decode_replay_origin(std::string_view bytes);

} // namespace queen::domain
