// A token bucket in exact integer arithmetic. Pure.

#pragma once

#include "actors/domain/flow_policy.hpp"
#include "actors/domain/ids.hpp"
#include "config/ensure.hpp"

#include <algorithm>

namespace queen::actors {

class token_bucket {
public:
  static token_bucket full(const domain::flow_rate& rate) {
    token_bucket bucket{rate, 0};
    bucket.credit_ = bucket.capacity();
    return bucket;
  }
  static token_bucket empty_at(const domain::flow_rate& rate,
                               domain::time_us at) {
    return {rate, at};
  }

  uint32_t burst() const { return rate_.burst; }
  uint32_t tokens(domain::time_us now) const {
    return static_cast<uint32_t>(credit(now) / token_credit());
  }
  /// When it holds `count` tokens, if none is taken. At most `burst`.
  domain::time_us time_of(uint32_t count) const {
    const auto missing = std::max<int64_t>(count * token_credit() - credit_, 0);
    return at_ + (missing + rate_.messages - 1) / rate_.messages;
  }
  domain::time_us full_at() const { return time_of(burst()); }

  /// Takes what it has if that is less, as after the burst was lowered.
  void take(uint32_t count, domain::time_us now) {
    credit_ = std::max<int64_t>(credit(now) - count * token_credit(), 0);
    at_ = std::max(at_, now);
  }
  /// Keeps the tokens, up to the new burst.
  void change(const domain::flow_rate& rate, domain::time_us now) {
    ENSURE(rate.is_limit() && rate.per_ms != 0);
    const auto whole = credit(now) / token_credit();
    const auto part = credit(now) % token_credit() * rate.per_ms / rate_.per_ms;
    rate_ = rate;
    credit_ = std::min(whole * token_credit() + part, capacity());
    at_ = std::max(at_, now);
  }

private:
  token_bucket(const domain::flow_rate& rate, domain::time_us at)
    : rate_(rate), at_(at) {
    ENSURE(rate.is_limit() && rate.per_ms != 0);
  }

  // Every microsecond adds `messages` credits, so nothing is rounded.
  int64_t token_credit() const { return int64_t{rate_.per_ms} * 1000; }
  int64_t capacity() const { return rate_.burst * token_credit(); }
  int64_t credit(domain::time_us now) const {
    return now >= full_at()
             ? capacity()
             : credit_ + std::max<int64_t>(now - at_, 0) * rate_.messages;
  }

  domain::flow_rate rate_;
  int64_t credit_ = 0; // at `at_`
  domain::time_us at_;
};

} // namespace queen::actors
