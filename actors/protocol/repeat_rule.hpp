// What makes a client's repeat of each command safe. A command that writes does
// not compile without a rule. docs/guides/failover.md has the table by route.

#pragma once

#include "actors/domain/operations.hpp"
#include "actors/protocol/group_status.hpp"

namespace queen::actors {

/// Whether the attempts of the command are fenced under the id of their call.
bool is_fenced_by_call(const domain::command& command);

/// Below the level of fences, a node omits the call's id, which an older leader
/// cannot read. Fails while a node that has started may still have to apply the
/// raise of the level, because the attempt would escape its fence.
result<void> check_level_is_known(const group_status& status);

} // namespace queen::actors
