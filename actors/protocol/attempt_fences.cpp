#include "actors/protocol/attempt_fences.hpp"

#include "actors/domain/outcomes.hpp"
#include "actors/domain/stored_rows.hpp"

namespace queen::actors {

namespace {

// A fence ranks attempts by number in the scope of their call, and by
// `received_at` in this scope. No call has it.
constexpr uint64_t arrival_scope = UINT64_MAX;

// Only repeats write a numbered fence, so it can be kept for long.
constexpr domain::time_us numbered_fence_us =
  int64_t{30} * 86400 * domain::second_us;
// A stored result stands in for an arrival fence, so both last equally long.
constexpr domain::time_us arrival_fence_us = outcomes::kept_us;
// A younger attempt has not been through a freeze.
constexpr domain::time_us held_min_us = domain::second_us / 4;

/// 0 if there is no fence.
uint64_t fence_rank(const group_context& context, const domain::uuid& id,
                    uint64_t scope) {
  const auto row = domain::read_row<domain::fence_row>(
    *context.store, domain::key::fence(id, scope));
  return row ? row->rank : 0;
}

} // namespace

attempt_status status_of_attempt(const group_context& context,
                                 const domain::uuid& id,
                                 const domain::attempt_stamp& attempt) {
  if (id.nil())
    return attempt_status::current;
  // An attempt without a stamp may have lost its number, so it ranks lowest.
  const bool may_be_numbered = attempt.number != 0 || !attempt.is_stamped();
  if (may_be_numbered && attempt.number < fence_rank(context, id, attempt.call))
    return attempt_status::superseded;
  const auto held_us =
    attempt.held_since == 0 ? 0 : context.now() - attempt.held_since;
  const auto fence_us =
    attempt.is_fully_numbered() ? numbered_fence_us : arrival_fence_us;
  if (held_us >= fence_us)
    return attempt_status::uncertain; // its fence may have expired
  if (attempt.is_fully_numbered() || held_us < held_min_us)
    return attempt_status::current;
  const auto answered =
    static_cast<domain::time_us>(fence_rank(context, id, arrival_scope));
  const bool is_own_fence = answered == attempt.received_at;
  return attempt.held_since < answered && !is_own_fence
           ? attempt_status::uncertain
           : attempt_status::current;
}

error superseded_error() {
  return {errc::attempt_superseded,
          "this attempt was not executed, because a later one may have been "
          "answered; send the request again"};
}

std::vector<domain::effect>
missing_fences(const group_context& context, const domain::uuid& id,
               const domain::attempt_stamp& attempt) {
  std::vector<domain::effect> fences;
  const auto add = [&](uint64_t scope, uint64_t rank, domain::time_us kept_us) {
    if (fence_rank(context, id, scope) < rank)
      fences.emplace_back(
        domain::raise_fence{id, scope, rank, context.now() + kept_us});
  };
  if (attempt.number > 1) {
    add(attempt.call, attempt.number, numbered_fence_us);
    if (attempt.call != 0) // for an attempt that has lost its call and number
      add(0, 1, numbered_fence_us);
  }
  // Nothing shows whether such an attempt is a repeat.
  if (!attempt.is_fully_numbered() && attempt.held_since != 0)
    add(arrival_scope, static_cast<uint64_t>(attempt.received_at),
        arrival_fence_us);
  return fences;
}

bool is_overdue_repeat(const group_context& context,
                       const domain::attempt_stamp& attempt) {
  // Clients repeat for nine of the ten minutes for which a result is stored.
  constexpr domain::time_us held_max_us = 60 * domain::second_us;
  return attempt.number > 1 && attempt.held_since != 0 &&
         context.now() - attempt.held_since >= held_max_us;
}

domain::effect release_fence(const group_context& context,
                             const domain::uuid& lease) {
  return domain::raise_fence{lease, 0, 1, context.now() + numbered_fence_us};
}

bool has_release_fence(const group_context& context,
                       const domain::uuid& lease) {
  return fence_rank(context, lease, 0) != 0;
}

} // namespace queen::actors
