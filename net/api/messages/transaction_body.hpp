// Parses the JSON body of a transaction or a step. A value or delay over its
// limit is only marked in the command, which then rolls back.

#pragma once

#include "net/api/fields.hpp"

namespace queen::net {

inline constexpr std::string_view strict_false_problem =
  "strict must not be false, because an ack without effect always rolls back "
  "a transaction that writes; omit it, or send the ack separately";

struct transaction_problem {
  std::string reason, message;
  unsigned status = 400;
  /// Set if a name is too long, which counts as a rollback and has status 200.
  std::optional<uint32_t> failed_index = std::nullopt;
};

/// Adds the operations of `body`, and then `binary_pushes`, to `command`. Stops
/// at the first problem.
std::optional<transaction_problem>
read_transaction_body(json_value body, const request_context& request,
                      const limits& bounds, id_source& ids,
                      domain::transaction& command,
                      std::vector<domain::push_item> binary_pushes = {});

} // namespace queen::net
