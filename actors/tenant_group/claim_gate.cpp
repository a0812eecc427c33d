#include "actors/tenant_group/claim_gate.hpp"

#include "actors/domain/stored_rows.hpp"

namespace queen::actors {

claim_gate::decision claim_gate::decide(const route_claim& claim,
                                        const domain::queue_record& queue,
                                        domain::partition_id partition) {
  const auto in_queue = lock_key::claims(queue.tenant, queue.name, claim.group);
  const auto in_tenant = lock_key::all_claims(queue.tenant, claim.group);
  if (!claim.request.is_probe()) {
    if (meets_trim(claim, partition))
      return deferred{lock_key::cleanup()};
    if (locks_.is_locked(in_queue) || locks_.is_locked(in_tenant) ||
        locks_.is_in_use(lock_key::cancellation(partition)))
      return declined{};
  }
  admitted out;
  out.pins.push_back(locks_.pin(in_queue));
  out.pins.push_back(locks_.pin(in_tenant));
  if (claim.subscribes)
    out.pins.push_back(locks_.pin(lock_key::queue(queue.tenant, queue.name)));
  return out;
}

bool claim_gate::meets_trim(const route_claim& claim,
                            domain::partition_id partition) const {
  const auto trim = trims_.find(partition);
  if (trim == trims_.end())
    return false;
  const auto cursor = domain::read_row<domain::cursor_record>(
    *context_->store, domain::key::cursor(claim.queue, claim.group, partition));
  return (cursor ? cursor->cursor : 0) < trim->second;
}

} // namespace queen::actors
