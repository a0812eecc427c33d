// Locks and semaphores. Each holder has a permit: the key `<lock>#<slot>` in
// the namespace `queen-locks`, whose value is the owner and whose version is
// the fencing token. A later holder's token is therefore always higher, and a
// `check` of the key at that version fences a transaction. Requests are decided
// here, as a pure function of the current permits.

#pragma once

#include "actors/domain/lock_namespace.hpp"
#include "actors/domain/replies.hpp"
#include "actors/domain/rows.hpp"

#include <optional>
#include <string>
#include <vector>

namespace queen::actors {

/// The most permits that one request may read.
inline constexpr uint32_t permits_max = 4096;

/// Without a slot, returns the common prefix of the lock's permits.
std::string permit_key(const std::string& lock, std::optional<uint32_t> slot);
/// Empty if this is not a permit key.
std::optional<uint32_t> slot_of(const std::string& key);
/// The permit prefix of the lock that a key in the namespace belongs to.
std::string lock_of(const std::string& key);
std::string permit_value(const std::string& owner);

struct permit {
  domain::lock_holder held;
  domain::version_t renewed = 0; // the token before the last renewal
};
permit permit_of(uint32_t slot, const domain::kv_row& row);

struct lock_decision {
  domain::lock_result result; // the writer fills in a new token
  /// `write` issues a new token; `extend` only moves the expiry.
  enum { none, write, extend, remove } action = none;
  domain::version_t renewed = 0;
};
/// `permits` are the unexpired permits, sorted by slot.
lock_decision evaluate_lock(const domain::lock_request& request,
                            std::vector<permit> permits);

} // namespace queen::actors
