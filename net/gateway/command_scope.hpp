// Decides whether a command stays within a token's scope. Partition, lease and
// dead-letter ids are resolved to names through committed rows. Pure.

#pragma once

#include "net/api/scope.hpp"
#include "persistence/format_level.hpp"

namespace queen::net {

struct scoped_command {
  /// Narrowed where necessary, so that it cannot reach a partition or a dead
  /// letter that comes into existence after the check.
  parsed_command command;
  /// An id was not found. If the store may lag behind the leader's, check again
  /// once it has caught up.
  bool has_unknown_ids = false;
};

/// A kind of command that is not known to be restrictable is denied.
/// Errors: scope_denied. Throws persistence::read_failure.
result<scoped_command> check_command_scope(const domain::token_scope& scope,
                                           const parsed_command& command,
                                           const persistence::store& store,
                                           format_level level = newest_level);

/// Whether the check needs only a few point reads, so that it may run on an I/O
/// thread.
bool is_quick_to_check(const domain::token_scope& scope,
                       const domain::command& command);

} // namespace queen::net
