// Bounds the work of a pop. One that has messages must commit them, instead of
// trying another partition again and again.

#pragma once

#include "actors/consumer_group/consumer_group_messages.hpp"

#include <map>

namespace queen::sim {

class claim_counter {
public:
  /// Returns false if the pop has claimed one of the partitions too often.
  bool add(const actors::route_claim& claims) {
    constexpr uint32_t claims_max = 16;
    const auto& claim = claims.request;
    // A filter needs a claim for each run of messages that it skips.
    if (!claim.joins_others || claim.lease_id.nil() ||
        (claim.subscription && !claim.subscription->where.empty()))
      return true;
    bool within_bound = true;
    for (const auto& target : claims.targets)
      within_bound &=
        ++counts_[{claim.lease_id, target.partition}] <= claims_max;
    return within_bound;
  }

private:
  std::map<std::pair<domain::uuid, domain::partition_id>, uint32_t> counts_;
};

} // namespace queen::sim
