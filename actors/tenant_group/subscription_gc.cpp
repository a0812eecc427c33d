#include "actors/tenant_group/subscription_gc.hpp"

#include "actors/domain/stored_rows.hpp"

#include <algorithm>

namespace queen::actors {

void subscription_gc::run_slice() {
  constexpr int sources_per_slice = 64;
  auto expired =
    unused_.scan(context_->now(), sources_per_slice,
                 [this](auto& source) { return is_needed(source); });
  for (auto& source : expired)
    log_.append({domain::erase_queue{source.tenant, 0, source.name}}, {}, {});
}

bool subscription_gc::is_needed(const unused_subscriptions::subject& source) {
  if (auto selector = parse_label_name(source.name))
    return queues_.has(source.tenant, *selector) ||
           registry_.has_label_groups(source.tenant, *selector);
  // The effect that deletes the subscriptions also deletes the queue's timers.
  return queues_.find(source.tenant, source.name) != nullptr ||
         registry_.has_groups(source.tenant, source.name) ||
         has_timers(source.tenant, source.name);
}

bool subscription_gc::has_timers(const domain::uuid& tenant,
                                 const std::string& queue) const {
  // In this order: a transaction drops its pin after it has applied.
  return locks_.is_in_use(lock_key::queue(tenant, queue)) ||
         domain::scan_prefix(*context_->store,
                             domain::key::timers_of(tenant, queue))
           ->valid();
}

} // namespace queen::actors
