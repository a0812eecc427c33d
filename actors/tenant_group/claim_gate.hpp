// Decides whether a claim may go to its lease. Work without a vote holds claims
// back through its key in row_locks. Use only inside the tenant group's
// activation.

#pragma once

#include "actors/consumer_group/consumer_group_messages.hpp"
#include "actors/protocol/group_context.hpp"
#include "actors/tenant_group/row_locks.hpp"

#include <variant>

namespace queen::actors {

class claim_gate {
public:
  /// The lease holds the pins until the claim has applied.
  struct admitted {
    row_pins pins;
  };
  /// The other work needs leases that the claim's pop may have reserved, so
  /// waiting could deadlock.
  struct declined {};
  /// The holder of `key` needs no lease, so the claim can wait for it.
  struct deferred {
    lock_key key;
  };
  using decision = std::variant<admitted, declined, deferred>;

  claim_gate(context_ptr context, row_locks& locks)
    : context_(std::move(context)), locks_(locks) {}

  [[nodiscard]] decision decide(const route_claim& claim,
                                const domain::queue_record& queue,
                                domain::partition_id partition);

  /// The holder of `lock_key::cleanup` trims the partition up to `offset`. It
  /// must call `clear_trims` before it unlocks the key.
  void add_trim(domain::partition_id partition, domain::offset_t offset) {
    trims_[partition] = offset;
  }
  void clear_trims() { trims_.clear(); }

private:
  bool meets_trim(const route_claim& claim,
                  domain::partition_id partition) const;

  context_ptr context_;
  row_locks& locks_;
  boost::unordered_flat_map<domain::partition_id, domain::offset_t> trims_;
};

} // namespace queen::actors
