// What a replayed dead letter records about its original. Messages carry it
// encoded, so ordinary messages pay only for an empty string.

#pragma once

#include "actors/domain/ids.hpp"
#include "config/error.hpp"
#include "persistence/format_level.hpp"

#include <string>
#include <string_view>

namespace queen::domain {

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

  bool operator==(const replay_origin&) const = default;
};

std::string encode(const replay_origin& origin);
/// Errors: damaged, format_newer.
result<replay_origin> decode_replay_origin(std::string_view bytes);

} // namespace queen::domain
