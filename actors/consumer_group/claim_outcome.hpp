// How a claim can end, and what each outcome means for its partition and its
// pop. A new outcome needs a struct, a place in `claim_outcome` and an overload
// of `follow_up_of`. Pure.

#pragma once

#include "actors/domain/ids.hpp"
#include "config/error.hpp"

#include <variant>

namespace queen::actors {

/// What the consumer group does after a claim.
struct follow_up {
  /// Where the partition goes among the candidates.
  enum class place : uint8_t {
    reserved,  // nowhere yet: the claim's entry reports its new state
    unchanged, // where it was before the claim
    front,
    back,
    delayed, // until `at`
    dropped  // until the next push
  };

  place partition = place::dropped;
  domain::time_us at = 0;
  bool ends_pop = false;      // the pop claims no further partitions
  bool awaits_commit = false; // so the pop must not hold back the next sync
};

namespace claims {

using place = follow_up::place;

struct nothing_pending {};
inline follow_up follow_up_of(const nothing_pending&, domain::time_us) {
  return {place::dropped};
}

struct granted {
  uint32_t messages = 0;
  uint64_t bytes = 0;
  bool isolated = false; // the message may be poison, so it travels alone
};
inline follow_up follow_up_of(const granted& grant, domain::time_us) {
  return {.partition = place::reserved, .ends_pop = grant.isolated};
}

/// The filter accepted nothing. The reply's effects move the cursor ahead.
struct skipped {};
inline follow_up follow_up_of(const skipped&, domain::time_us) {
  return {place::reserved};
}

/// The lease has moved the cursor itself, and more messages follow.
struct claim_again {};
inline follow_up follow_up_of(const claim_again&, domain::time_us) {
  return {place::back};
}

/// The lease is reserved by work in flight.
struct lease_busy {
  /// More work waits behind it, which frequent claims would only slow down.
  /// The lease reports when it is free, with `freed_ticket`.
  bool has_queue = false;
};
inline follow_up follow_up_of(const lease_busy& busy, domain::time_us now) {
  constexpr domain::time_us typical_commit_us = 1000, recheck_us = 250'000;
  return {.partition = place::delayed,
          .at = now + (busy.has_queue ? recheck_us : typical_commit_us),
          .awaits_commit = true};
}

/// Another lease or a delay lasts until then. The time may have passed when the
/// reply arrives.
struct not_before {
  domain::time_us at = 0;
};
inline follow_up follow_up_of(const not_before& delay, domain::time_us) {
  return {place::delayed, delay.at};
}

/// The message may be poison, and the pop already has others. It goes to the
/// front, or it might never be the first of a pop.
struct needs_isolation {};
inline follow_up follow_up_of(const needs_isolation&, domain::time_us) {
  return {.partition = place::front, .ends_pop = true};
}

/// Other claims of the same round have filled the pop.
struct pop_full {};
inline follow_up follow_up_of(const pop_full&, domain::time_us) {
  return {.partition = place::unchanged, .ends_pop = true};
}

/// The partition goes to the back, so that others are still served.
struct read_failed {
  error reason;
};
inline follow_up follow_up_of(const read_failed&, domain::time_us) {
  return {.partition = place::back, .ends_pop = true};
}

} // namespace claims

using claim_outcome =
  std::variant<claims::nothing_pending, claims::granted, claims::skipped,
               claims::claim_again, claims::lease_busy, claims::not_before,
               claims::needs_isolation, claims::pop_full, claims::read_failed>;

inline follow_up follow_up_after(const claim_outcome& outcome,
                                 domain::time_us now) {
  return std::visit(
    [now](const auto& known) { return claims::follow_up_of(known, now); },
    outcome);
}

inline bool awaits_commit(const claim_outcome& outcome) {
  return follow_up_after(outcome, 0).awaits_commit;
}

} // namespace queen::actors
