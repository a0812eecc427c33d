// The member `messageUuid`, with which a producer chooses its message's id.

#pragma once

#include "actors/domain/ids.hpp"

#include <optional>
#include <string_view>

namespace queen::net {

inline constexpr std::string_view message_uuid_rule =
  "must be a UUID of version 7, and needs a transaction id that differs from "
  "it";

/// None if it breaks that rule. A message id that serves as the transaction id
/// counts as unique, so it would not be deduplicated.
inline std::optional<domain::uuid>
parse_message_uuid(std::string_view text, std::string_view transaction_id) {
  const auto id = domain::parse_uuid(text);
  if (!id || id->bytes[6] >> 4 != 7 || transaction_id.empty() ||
      transaction_id == to_string(*id))
    return std::nullopt;
  return id;
}

} // namespace queen::net
