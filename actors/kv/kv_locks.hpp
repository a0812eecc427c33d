// Locks and semaphores. Who holds one has a permit: the key `<lock>#<slot>` of
// the namespace `queen-locks`, with the owner as its value and its version as
// the token. So a later holder's token is always higher, and a `check` of the
// key at that version guards a step. What is asked is decided here, as a
// function of the permits that are out.

#pragma once

#include "actors/domain/replies.hpp"
#include "actors/domain/rows.hpp"

#include <optional>
#include <string>
#include <vector>

namespace queen::actors {

inline constexpr const char* lock_space = "queen-locks";
/// As many as a call may look at.
inline constexpr uint32_t permits_max = 4096;

/// Without a slot: what the keys of all permits begin with.
std::string permit_key(const std::string& lock, std::optional<uint32_t> slot);
/// None: it is no permit's key.
std::optional<uint32_t> slot_of(const std::string& key);
/// The lock that a key of the namespace belongs to, or is named by.
std::string lock_of(const std::string& key);
std::string permit_value(const std::string& owner);

struct permit {
  domain::lock_holder held;
  domain::version_t renewed = 0; // the token before the last renewal
};
permit permit_of(uint32_t slot, const domain::kv_row& row);

struct lock_verdict {
  domain::lock_result result; // a new token is filled in when it is written
  /// `write` issues a new token; `extend` only moves the expiry.
  enum { nothing, write, extend, remove } then = nothing;
  domain::version_t renewed = 0;
};
/// `out` are the permits that have not expired, in the order of their slots.
lock_verdict judge_lock(const domain::lock_request& asked,
                        std::vector<permit> out);

} // namespace queen::actors
