// A fence is a stored row which says that an attempt of a request has been
// answered, so that earlier attempts must not run. docs/design/transactions.md
// has the argument. `id` is an idempotency key or a pop name. Thread-safe.

#pragma once

#include "actors/protocol/group_context.hpp"

namespace queen::actors {

enum class attempt_status : uint8_t {
  current,
  superseded, // an attempt with a higher number has been answered
  uncertain   // a node held it while a later attempt may have been answered
};

/// `current` is reliable only while no other attempt with this id is running.
attempt_status status_of_attempt(const group_context& context,
                                 const domain::uuid& id,
                                 const domain::attempt_stamp& attempt);
/// The reply to an attempt that is not current.
error superseded_error();

/// The fences that must be committed before the attempt is answered, and are
/// not stored yet. Empty for attempt number 1 without a call.
std::vector<domain::effect>
missing_fences(const group_context& context, const domain::uuid& id,
               const domain::attempt_stamp& attempt);

/// Whether a repeated write was held for so long that the result of an earlier
/// attempt may have expired meanwhile.
bool is_overdue_repeat(const group_context& context,
                       const domain::attempt_stamp& attempt);

/// Keeps the node of a lost attempt from releasing the lease.
domain::effect release_fence(const group_context& context,
                             const domain::uuid& lease);
bool has_release_fence(const group_context& context, const domain::uuid& lease);

} // namespace queen::actors
