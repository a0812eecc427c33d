// What makes a client's repeat of each command safe. A command that writes does
// not compile without a rule. docs/guides/failover.md has the table by route.

#pragma once

#include "actors/domain/operations.hpp"

namespace queen::actors {

/// Whether the attempts of the command are fenced under the id of their call.
bool is_fenced_by_call(const domain::command& command);

} // namespace queen::actors
