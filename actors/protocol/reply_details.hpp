// Whether replies may carry the optional fields of later format levels.

#pragma once

#include "actors/domain/feature_levels.hpp"
#include "actors/protocol/group_context.hpp"

namespace queen::actors {

/// In a cluster the reply may be forwarded to a node of an older version. A
/// standalone node never encodes it.
inline bool can_reply_with_details(const group_context& context) {
  return !context.clustered() || context.allows(feature::reply_details);
}

/// Whether a pop's reply may set `after_expiry`. Replies raise no level.
inline bool can_mark_expiry(const group_context& context) {
  return !context.clustered() || context.allows(feature::expiry_mark);
}

/// Whether a pop's reply may set `timeline`.
inline bool can_name_timeline(const group_context& context) {
  return !context.clustered() || context.allows(feature::cursor_epoch);
}

} // namespace queen::actors
