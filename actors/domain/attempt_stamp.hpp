// Orders the attempts that share an idempotency key or a pop name. See
// "Abandoned attempts" in docs/design/transactions.md.

#pragma once

#include "actors/domain/ids.hpp"

namespace queen::domain {

/// All zero in the broker's own commands, and in those that a 0.11.0 node has
/// received below format level 10.
struct attempt_stamp {
  uint64_t number = 0; // from the client; 0: it does not number its attempts
  /// The call within which `number` counts; 0: no other call uses the key.
  uint64_t call = 0;
  time_us received_at = 0; // when the node read the request, in cluster time
  /// The same, or the start of a freeze through which the request may have
  /// waited in a socket. 0 under a manual clock, which jumps without a freeze.
  time_us held_since = 0;

  bool is_stamped() const { return received_at != 0; }
  /// Whether the numbers order all attempts with this key.
  bool is_fully_numbered() const { return number != 0 && call == 0; }
  bool operator==(const attempt_stamp&) const = default;
};
template <class Codec>
void describe(Codec& field, attempt_stamp& x) {
  field(x.number);
  field(x.call);
  field(x.received_at);
  field(x.held_since);
}

} // namespace queen::domain
