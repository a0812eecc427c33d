// The commands that a fork rejects. See config/fork_guard.hpp.

#pragma once

#include "actors/domain/commands.hpp"

#include <algorithm>

namespace queen::net {

/// A relay of any version reads or writes its checkpoint before it deletes a
/// row. Lists and the status stay readable.
inline bool uses_outbox_checkpoint(const domain::command& command) {
  const auto* request = std::get_if<domain::transaction>(&command);
  return request &&
         std::any_of(request->kv.begin(), request->kv.end(), [](auto& op) {
           return op.ns == "queen-outbox" && !op.key.empty() &&
                  !op.key.ends_with("/status");
         });
}

} // namespace queen::net
