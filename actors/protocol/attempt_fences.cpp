#include "actors/protocol/attempt_fences.hpp"

#include "actors/domain/outcomes.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/recent_answers.hpp"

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
// A busy machine often stalls for less, which must not cost entries.
constexpr domain::time_us long_freeze_us = domain::second_us;
// A thawed member responds to its leader before it has read all its sockets.
constexpr domain::time_us thaw_us = 10 * domain::second_us;

/// 0 if there is no fence.
uint64_t fence_rank(const group_context& context, const domain::uuid& id,
                    uint64_t scope) {
  const auto row = domain::read_row<domain::fence_row>(
    *context.store, domain::key::fence(id, scope));
  return row ? row->rank : 0;
}

/// Whether a frozen node may hold an earlier attempt that no number reveals.
bool may_follow_held_attempt(const group_context& context,
                             const domain::attempt_stamp& attempt) {
  if (attempt.is_fully_numbered() || attempt.held_since == 0)
    return false;
  if (attempt.received_at - attempt.held_since >= long_freeze_us)
    return true;
  const auto age_us = std::max<int64_t>(0, context.now() - attempt.received_at);
  return context.status->member_silent_at_us >=
         context.env->steady_us() - age_us - thaw_us;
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
  // On a single node, most brief stalls must not disturb the reuse of a key.
  const bool uses_answers =
    context.clustered() ||
    attempt.received_at - attempt.held_since >= long_freeze_us;
  const auto answered = std::max(
    static_cast<domain::time_us>(fence_rank(context, id, arrival_scope)),
    context.answers && uses_answers ? context.answers->latest(id) : 0);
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
  if (may_follow_held_attempt(context, attempt))
    add(arrival_scope, static_cast<uint64_t>(attempt.received_at),
        arrival_fence_us);
  return fences;
}

std::vector<domain::effect>
rollback_fences(const group_context& context, const domain::uuid& id,
                const domain::attempt_stamp& attempt) {
  if (!context.clustered() || attempt.number != 0 || attempt.held_since == 0)
    return {};
  return {domain::raise_fence{id, arrival_scope,
                              static_cast<uint64_t>(attempt.received_at),
                              context.now() + arrival_fence_us}};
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
