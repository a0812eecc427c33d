// The concurrency and rate limit of a consumer group or of one key, with what
// currently counts against them. Pure.

#pragma once

#include "actors/domain/resources/flow.hpp"
#include "actors/flow/token_bucket.hpp"

#include <optional>

namespace queen::actors {

struct flow_gate {
  /// Without `empty_at`, the bucket starts full.
  static flow_gate with(const domain::flow_limits& limits,
                        std::optional<domain::time_us> empty_at) {
    flow_gate gate{limits.concurrency};
    if (limits.rate.is_limit())
      gate.bucket = empty_at ? token_bucket::empty_at(limits.rate, *empty_at)
                             : token_bucket::full(limits.rate);
    return gate;
  }

  void change(const domain::flow_limits& limits, domain::time_us now) {
    concurrency = limits.concurrency;
    if (!limits.rate.is_limit())
      bucket.reset();
    else if (bucket)
      bucket->change(limits.rate, now);
    else
      bucket = token_bucket::full(limits.rate);
  }

  bool has_slot() const { return concurrency == 0 || slots < concurrency; }
  /// The messages that a new claim may ask for.
  uint32_t tokens(domain::time_us now) const {
    if (!bucket)
      return UINT32_MAX;
    const uint64_t held = bucket->tokens(now);
    return static_cast<uint32_t>(held - std::min(held, reserved));
  }
  /// When `tokens` becomes positive; 0 if only the end of a claim can do that.
  domain::time_us next_token_at() const {
    return bucket && reserved < bucket->burst()
             ? bucket->time_of(static_cast<uint32_t>(reserved) + 1)
             : 0;
  }
  domain::time_us full_at() const { return bucket ? bucket->full_at() : 0; }

  domain::flow_usage usage(domain::time_us now) const {
    if (!has_slot())
      return {slots, domain::hold_reason::concurrency_limit, 0};
    if (bucket && bucket->tokens(now) == 0)
      return {slots, domain::hold_reason::rate_limit, bucket->time_of(1)};
    return {slots, domain::hold_reason::ready, 0};
  }

  uint32_t concurrency = 0;
  std::optional<token_bucket> bucket = std::nullopt;
  uint64_t slots = 0;    // partitions that are leased or being claimed
  uint64_t reserved = 0; // tokens of claims that are not proposed yet
};

} // namespace queen::actors
